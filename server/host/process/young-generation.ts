/**
 * Limits the memory that V8 uses for new objects (the young generation) while a server is not busy.
 *
 * V8 soon enlarges it to 16 or 32 MB, however few requests arrive. Under load, a large young
 * generation saves a tenth of the CPU time. Otherwise it only occupies memory.
 */

import { type EventLoopUtilization, performance } from 'node:perf_hooks'
import { setFlagsFromString } from 'node:v8'

const CHECK_INTERVAL_MS = 1_000

/** Share of the time that the event loop is busy, beyond which the server counts as busy. */
const BUSY_UTILIZATION = 0.6

/** Keeps the young generation at its initial size until the process is busy for the first time. */
export function limitYoungGeneration(): void {
  setFlagsFromString('--semi-space-growth-factor=1')
  let previous: EventLoopUtilization | undefined
  const timer = setInterval(() => {
    const current = performance.eventLoopUtilization()
    // The first interval does not count: starting the server keeps the event loop busy.
    const { utilization } =
      previous === undefined
        ? { utilization: 0 }
        : performance.eventLoopUtilization(current, previous)
    previous = current
    if (utilization < BUSY_UTILIZATION) return
    clearInterval(timer)
    setFlagsFromString('--semi-space-growth-factor=2')
  }, CHECK_INTERVAL_MS)
  timer.unref()
}
