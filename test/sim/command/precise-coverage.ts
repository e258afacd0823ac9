/**
 * Block coverage of the server's compiled code in this process, as counted by V8.
 *
 * V8 counts blocks only in code that it compiles after the start of the measurement, so start it
 * before importing the server.
 */

import { Session } from 'node:inspector'
import { isMeasured } from './measured-folders.js'

/** A range of a script, in UTF-16 units, and how often it was executed. Ranges can be nested. */
export interface CoverageRange {
  readonly startOffset: number
  readonly endOffset: number
  readonly count: number
}

/** The ranges of one script. */
export interface ScriptCoverage {
  /** `file:` URL of the compiled script. */
  readonly url: string
  readonly stretches: readonly CoverageRange[]
}

/**
 * Starts counting. @returns a function that stops it and returns the counts for measured scripts.
 */
export function startCoverage(): () => ScriptCoverage[] {
  const session = new Session()
  session.connect()
  session.post('Profiler.enable')
  session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true })
  return () => {
    let scripts: ScriptCoverage[] = []
    session.post('Profiler.takePreciseCoverage', (error, { result }) => {
      if (error !== null) throw error
      scripts = result
        .filter(({ url }) => isMeasured(url))
        .map(({ url, functions }) => ({
          url,
          stretches: functions.flatMap(({ ranges }) => ranges),
        }))
    })
    session.disconnect()
    return scripts
  }
}
