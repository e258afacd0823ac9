/** Measures the processor time and the heap that work costs this process. */

import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

setFlagsFromString('--expose-gc')
const gc = runInNewContext('gc') as () => void

/** Collects garbage, and lets finalizers run. */
export async function collectGarbage(): Promise<void> {
  for (let i = 0; i < 3; i++) {
    await setImmediate()
    gc()
  }
}

/** Returns the processor time that `work` takes, in milliseconds. */
export async function measureCpuMs(work: () => unknown): Promise<number> {
  await collectGarbage()
  const before = process.cpuUsage()
  await work()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1_000
}

/** Returns by how many bytes the heap has grown after `work`. */
export async function measureHeapGrowth(work: () => unknown): Promise<number> {
  await collectGarbage()
  const before = process.memoryUsage().heapUsed
  await work()
  await collectGarbage()
  return process.memoryUsage().heapUsed - before
}
