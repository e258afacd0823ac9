/** Changes V8's flags for a server process: an idle one saves memory, a used one saves CPU time. */

import { type EventLoopUtilization, performance } from 'node:perf_hooks'
import { setFlagsFromString } from 'node:v8'
import { readHeapDataBytes } from './heap-node.js'

const CHECK_INTERVAL_MS = 1_000
/** The size of the data is checked more often during the start, which loads it. */
const START_CHECK_INTERVAL_MS = 200

/** Heap bytes of about 20,000 keys. Loading many more is slow with little memory for new objects. */
const MUCH_DATA_BYTES = 4 * 2 ** 20

/** Share of the time that the event loop is active, from which a server is busy. */
const BUSY_UTILIZATION = 0.6

/**
 * Keeps the memory for new objects at its initial size until the server is busy or has much data. V8
 * soon enlarges it to 16 or 32 MB, however few requests arrive. That saves a tenth of the CPU time
 * under load.
 */
export function limitYoungGeneration(): void {
  setFlagsFromString('--semi-space-growth-factor=1')
  const allowGrowth = () => {
    clearInterval(startTimer)
    clearInterval(timer)
    setFlagsFromString('--semi-space-growth-factor=2')
  }
  const checkData = () => {
    if (readHeapDataBytes() >= MUCH_DATA_BYTES) allowGrowth()
  }
  const startTimer = setInterval(checkData, START_CHECK_INTERVAL_MS).unref()
  let current: EventLoopUtilization | undefined
  const timer = setInterval(() => {
    const previous = current
    current = performance.eventLoopUtilization()
    // The first interval does not count: starting the server keeps the event loop busy.
    if (previous === undefined) return
    clearInterval(startTimer)
    const { utilization } = performance.eventLoopUtilization(current, previous)
    if (utilization >= BUSY_UTILIZATION) allowGrowth()
    else checkData()
  }, CHECK_INTERVAL_MS).unref()
}
