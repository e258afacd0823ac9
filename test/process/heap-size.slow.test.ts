/** `conclave server` sizes its heap from the memory of its container. */

import { totalmem } from 'node:os'
import { afterEach, expect, test } from '@jest/globals'
import { scrape } from '../support/processes/monitored-cluster.js'
import { COMMAND, ProcessCluster } from '../support/processes/process-cluster.js'

const MiB = 2 ** 20

let cluster: ProcessCluster

afterEach(() => cluster.stop())

/** Starts a member in a container with this memory. Returns its limits in MiB once it has stopped. */
async function readLimits(memoryMiB: number, ...flags: string[]) {
  const container = `import v8 from 'node:v8'
    process.constrainedMemory = () => ${memoryMiB * MiB}
    process.on('exit', () => console.error('limit', v8.getHeapStatistics().heap_size_limit))`
  const preload = `--import=data:text/javascript,${encodeURIComponent(container)}`
  const first = [preload, ...flags, COMMAND, 'server']
  cluster = await ProcessCluster.start(1, { server: { program: process.execPath, first } })
  const [member] = cluster.members
  const quotaBytes = (await scrape(member!.endpoint))['conclave_heap_quota_bytes']!
  expect(await member!.end('SIGTERM')).toBe(0)
  await member!.waitForLog(/limit \d+/)
  return { quota: quotaBytes / MiB, heap: Number(/limit (\d+)/.exec(member!.stderr)![1]) / MiB }
}

test('the heap quota follows the memory limit', async () => {
  expect((await readLimits(512)).quota).toBe(118)
})

test('an explicit heap size wins', async () => {
  const limits = await readLimits(512, '--max_old_space_size=1020')
  expect(limits.quota).toBe(500)
})

test('the heap grows beyond the default, in the same process', async () => {
  const { quota, heap } = await readLimits(7_168)
  // The machine may have less memory than the container.
  const expected = 0.75 * Math.min(7_168, totalmem() / MiB) - 256
  expect(heap).toBeGreaterThan(expected)
  expect(quota).toBeCloseTo((expected - 20) / 2, -1)
})
