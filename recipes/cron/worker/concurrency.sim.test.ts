/** The option `concurrency` limits the active runs of a node, and loses no tick. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import {
  type CronNode,
  CronSimulation,
} from '../../../test/support/simulated-cluster/cron-simulation.js'
import type { CronJob } from '../../index.js'

let sim: CronSimulation

beforeEach(async () => {
  sim = await CronSimulation.start()
})
afterEach(() => sim.stop())

/** Puts jobs that are due once, at the same time, and count as missed a second later. */
async function putJobs(node: CronNode, count: number): Promise<void> {
  const due = { runAtMs: Math.floor(sim.wallMs) + 2_000, catchUp: 'skip', graceMs: 1_000 } as const
  for (let i = 0; i < count; i++) await sim.put(node, { name: `job-${i}`, handler: 'work', ...due })
}

/** Returns the highest number of handlers that were active at once on a node. */
function countOverlap(node: string): number {
  const calls = sim.calls.filter((call) => call.node === node)
  const activeAt = (ms: number) =>
    calls.filter(({ startMs, endMs = Number.POSITIVE_INFINITY }) => startMs <= ms && ms < endMs)
  return Math.max(...calls.map(({ startMs }) => activeAt(startMs).length))
}

const countJobsRun = () => new Set(sim.calls.map(({ job }) => job)).size

test('ticks wait for a free place, even beyond graceMs and across a deploy', async () => {
  const a = await sim.startNode('a', { work: 1_000 }, { concurrency: 3 })
  await putJobs(a, 30)
  await sim.run(5_500)
  await sim.settle(a.cron.close())
  await sim.startNode('b', { work: 1_000 }, { concurrency: 2 })
  await sim.run(12_000)
  expect([sim.calls.length, countJobsRun()]).toEqual([30, 30])
  expect([countOverlap('a'), countOverlap('b')]).toEqual([3, 2])
})

test('a node with room takes over the runs that wait for a full one', async () => {
  const a = await sim.startNode('a', { work: 60_000 }, { concurrency: 1 })
  await sim.startNode('b', { work: 100 }, { concurrency: 4 })
  await putJobs(a, 20)
  await sim.put(a, { name: 'beat', handler: 'work', schedule: '* * * * * *' })
  await sim.run(10_000)
  expect(countJobsRun()).toBe(21)
  expect(countOverlap('a')).toBe(1)
})

test.each<[Partial<CronJob>, number[]]>([
  [{}, [0, 5, 6]],
  [{ overlap: 'buffer-all' }, [0, 1, 2, 3, 4, 5, 6]],
  [{ catchUp: 'all' }, [0, 1, 2, 3, 4, 5, 6]],
  [{ overlap: 'cancel-other' }, [4, 5, 6]],
])('with %j, a waiting tick counts as an active run', async (options, ticks) => {
  const a = await sim.startNode('a', { long: 5_000, beat: 0 }, { concurrency: 1 })
  await sim.run(1_500 - (sim.wallMs % 1_000))
  const first = Math.ceil(sim.wallMs / 1_000)
  await sim.put(a, { name: 'long', runInMs: 0 })
  await sim.put(a, { name: 'beat', schedule: '* * * * * *', ...options })
  await sim.run(7_000)
  expect(sim.ticks('beat').map((tick) => tick - first)).toEqual(ticks)
})

test('a waiting job that is postponed runs only at its new time', async () => {
  const a = await sim.startNode('a', { long: 3_000, work: 0 }, { concurrency: 1 })
  await sim.put(a, { name: 'long', runInMs: 0 })
  await sim.put(a, { name: 'work', runInMs: 500 })
  await sim.run(1_000)
  const runAtMs = Math.floor(sim.wallMs) + 5_000
  await sim.put(a, { name: 'work', runAtMs })
  await sim.run(7_000)
  expect(sim.ticks('work')).toEqual([runAtMs / 1_000])
})

test('a run can replace the one that fills the node', async () => {
  const a = await sim.startNode('a', { work: 60_000 }, { concurrency: 1 })
  await sim.put(a, { name: 'work', schedule: '* * * * * *', overlap: 'terminate-other' })
  await sim.run(3_000)
  expect(sim.calls).toHaveLength(3)
})

test('a handler that is abandoned frees its place', async () => {
  const a = sim.createNode('a', { work: 0 }, { concurrency: 1 })
  await sim.settle(a.cron.handle('hang', () => new Promise(() => {})).start())
  await sim.put(a, { name: 'hang', runInMs: 0, handlerTimeoutMs: 100 })
  await putJobs(a, 1)
  await sim.run(4_000)
  expect(sim.calls).toHaveLength(0)
  await sim.run(2_000)
  expect(sim.calls).toHaveLength(1)
})

test.each([0, 1.5, '2'])('concurrency %j is rejected', (concurrency) => {
  expect(() => sim.createNode('a', {}, { concurrency: concurrency as number })).toThrow(
    /concurrency/,
  )
})
