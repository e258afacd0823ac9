/** Concurrent calls of one client that change one job take effect in the order of the calls. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import {
  type CronNode,
  CronSimulation,
} from '../../../test/support/simulated-cluster/cron-simulation.js'
import { Cron } from '../../index.js'

let sim: CronSimulation
let node: CronNode
let cron: Cron

beforeEach(async () => {
  sim = await CronSimulation.start()
  node = sim.createNode('a')
  cron = node.cron
  await sim.settle(cron.put({ name: 'work', schedule: '@hourly' }))
})
afterEach(() => sim.stop())

const many = <T>(count: number, call: (i: number) => T) =>
  Array.from({ length: count }, (_, i) => call(i))

const countRequests = () =>
  Object.values(node.worker.client.metrics().calls).reduce((sum, one) => sum + one.succeeded, 0)

test.each<[string, (i: number) => Promise<unknown>, object]>([
  ['put', (i) => new Cron(cron.client, 'g').put({ name: 'work', data: i }), { job: { data: 59 } }],
  ['pause', (i) => cron.pause({ job: 'work', note: `${i}` }), { paused: { note: '59' } }],
  [
    'pause and resume of the group',
    (i) => cron[i % 2 ? 'pause' : 'resume']({ note: `${i}` }),
    { paused: { note: '59' } },
  ],
  [
    'remove, add, trigger and backfill',
    (i) =>
      [
        () => cron.remove('work'),
        () => cron.add({ name: 'work', schedule: '@hourly', data: i }),
        () => cron.trigger('work'),
        () => cron.backfill('work', 0, 7_200_000),
      ][i % 4]!(),
    { job: { data: 57 }, waiting: 3 },
  ],
])('%s: each call makes two requests, and the last one wins', async (_what, call, info) => {
  const before = countRequests()
  await sim.settle(Promise.all(many(60, call)))
  expect(countRequests() - before).toBeLessThanOrEqual(120)
  expect(await sim.settle(cron.jobs())).toMatchObject([info])
})

test('a slow call keeps its place, and calls that give up behind it write nothing', async () => {
  const holding = node.worker.injectFault('Txn', 'held')
  const slow = cron.put({ name: 'work', data: 'slow' })
  const send = await sim.settle(holding)
  const controller = new AbortController()
  const aborted = cron.remove('work', { signal: controller.signal })
  const late = cron.remove('work', { timeoutMs: 500 })
  const last = cron.add({ name: 'work' }).then(() => cron.jobs())
  controller.abort()
  expect((await sim.failure(aborted)).code).toBe('cancelled')
  expect((await sim.failure(late)).code).toBe('deadline-exceeded')
  await sim.settle(cron.put({ name: 'zebra' }))
  await sim.run(2_000)
  await sim.settle(Promise.all([send(), slow]))
  expect(await sim.settle(last)).toMatchObject([{ job: { data: 'slow' } }, {}])
})
