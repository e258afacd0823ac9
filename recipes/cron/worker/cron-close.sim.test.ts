/** Closing a `Cron` takes a bounded time, and closing its client leaves no timers behind. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import {
  type CronNode,
  CronSimulation,
} from '../../../test/support/simulated-cluster/cron-simulation.js'

const EVERY_SECOND = '* * * * * *'

let sim: CronSimulation
let node: CronNode

beforeEach(async () => {
  sim = await CronSimulation.start()
  node = await sim.startNode('a', { beat: 0 }, { ttlSeconds: 10 })
  await sim.put(node, { name: 'beat', schedule: EVERY_SECOND })
  await sim.run(2_500)
})
afterEach(() => sim.stop())

test('close() resolves after about 6 s if the cluster does not respond', async () => {
  sim.cut(node.worker)
  await sim.run(1_000)
  const startMs = sim.now
  await sim.settle(node.cron.close())
  expect(sim.now - startMs).toBeLessThanOrEqual(6_500)
})

test('disposing of a node closes it, and it starts no more runs', async () => {
  const calls = sim.calls.length
  await sim.settle(node.cron[Symbol.asyncDispose]())
  await sim.run(5_000)
  expect(sim.calls).toHaveLength(calls)
  expect((await sim.failure(node.cron.start())).code).toBe('closed')
})

test('a handler can call close() if it does not await it, and its run succeeds', async () => {
  const closed = new Promise((resolve) =>
    node.cron.handle('last', () => resolve(node.cron.close())),
  )
  await sim.put(node, { name: 'last', runInMs: 0 })
  await sim.settle(closed)
  expect(await sim.settle(node.cron.history('last'))).toMatchObject([{ outcome: 'success' }])
})

test('closing the client leaves no timers behind', async () => {
  node.worker.client.close()
  await sim.run(100)
  const { clock } = sim.members
  const before = clock.timerCount
  node.worker.clock.end()
  expect(before - clock.timerCount).toBe(0)
})
