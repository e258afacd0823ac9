/** Profiles and memory usage of this process. Loaded by the first request that needs them. */

import type { Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { setTimeout } from 'node:timers/promises'
import { getHeapSnapshot } from 'node:v8'
import { getOpenFilesMax } from './open-files.js'

/** Time limit for downloading a heap snapshot, which stays in memory until then. */
const DOWNLOAD_TIMEOUT_MS = 300_000

/** Describes the process with Go's names. Omits its arguments, which may contain passwords. */
export function describeProcess(): Record<string, unknown> {
  const { heapUsed, heapTotal, external, rss } = process.memoryUsage()
  return {
    cmdline: [process.argv0],
    file_descriptor_limit: getOpenFilesMax(),
    memstats: { Alloc: heapUsed + external, HeapAlloc: heapUsed, HeapSys: heapTotal, Sys: rss },
  }
}

/** Samples the main thread, and returns a `.cpuprofile` file. `signal` ends the sampling early. */
export async function recordCpuProfile(durationMs: number, signal: AbortSignal): Promise<string> {
  // Node can be built without this module.
  const { Session } = await import('node:inspector/promises')
  const session = new Session()
  session.connect()
  try {
    await session.post('Profiler.enable')
    await session.post('Profiler.start')
    await setTimeout(durationMs, undefined, { signal }).catch(() => {})
    return JSON.stringify((await session.post('Profiler.stop')).profile)
  } finally {
    session.disconnect()
  }
}

/**
 * Writes a `.heapsnapshot` file. Blocks the event loop while V8 creates it.
 *
 * @throws {Error} if `output` closes early, or takes more than 5 minutes.
 */
export function writeHeapSnapshot(output: Writable): Promise<void> {
  return pipeline(getHeapSnapshot(), output, { signal: AbortSignal.timeout(DOWNLOAD_TIMEOUT_MS) })
}
