/** Prints the output of processes in goreman's format, or as JSON lines. */

import type { Writable } from 'node:stream'
import type { ProcessLog } from './managed-process.js'
import type { ProcOptions } from './proc-options.js'
import { describeExit } from './process-group.js'

const COLOURS = [32, 36, 35, 33, 34, 31]

/** Creates the log. It has colours on a terminal or with `FORCE_COLOR`, unless `NO_COLOR` is set. */
export function createProcLog(
  names: readonly string[],
  options: Pick<ProcOptions, 'json' | 'logtime'>,
  output: Writable & { readonly isTTY?: boolean },
  env: NodeJS.ProcessEnv,
): ProcessLog {
  const width = Math.max(...names.map((name) => name.length))
  const hasColours =
    !env['NO_COLOR'] && (env['FORCE_COLOR'] ? env['FORCE_COLOR'] !== '0' : output.isTTY)
  const format = (name: string, event: string, text: string): string => {
    const time = new Date()
    if (options.json) return JSON.stringify({ time, name, event, text })
    const prefix = `${options.logtime ? time.toTimeString().slice(0, 9) : ''}${name.padStart(width)} | `
    const colour = COLOURS[names.indexOf(name) % COLOURS.length]
    return hasColours ? `\x1b[${colour}m${prefix}\x1b[m${text}` : prefix + text
  }
  const print = (name: string, event: string, text: string) =>
    output.write(`${format(name, event, text)}\n`)
  return {
    output,
    onStart: ({ name, port }) => {
      if (port !== undefined) print(name, 'start', `Starting ${name} on port ${port}`)
    },
    onLine: (name, line) => print(name, 'output', line),
    onExit: (name, exit) => {
      let reason = ''
      if (exit.wasRequested && exit.wasKilled) reason = ' (killed: it did not stop in time)'
      if (!exit.wasRequested && exit.status !== 0) reason = ` (${describeExit(exit)})`
      print(name, 'exit', `Terminating ${name}${reason}`)
    },
  }
}
