/** Records the CPU time of each test file for the report of `.ci/run`. It needs Linux. */

import { appendFileSync, readFileSync } from 'node:fs'

/** Seconds that this process and its ended children have used. */
function readCpuSeconds() {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ')[1].split(' ')
  return fields.slice(11, 15).reduce((sum, ticks) => sum + ticks / 100, 0)
}

/** Returns a function that appends the time since this call to the file `TEST_CPU_LOG`, if it is set. */
export function startCpuTime(testPath) {
  const log = process.env.TEST_CPU_LOG
  if (log === undefined) return () => {}
  const before = readCpuSeconds()
  return () => appendFileSync(log, `${(readCpuSeconds() - before).toFixed(1)} ${testPath}\n`)
}
