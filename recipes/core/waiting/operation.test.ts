/** Timeout errors say what the operation was waiting for, and why it did not finish. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import {
  RecipeSimulation,
  type Worker,
} from '../../../test/support/simulated-cluster/recipe-simulation.js'
import { Queue, RateLimiter, Registry, stm, Topic, type WaitOptions } from '../../index.js'

let sim: RecipeSimulation
let worker: Worker

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  worker = sim.worker('a')
  // Connect first, so that the tests interrupt a working connection.
  await sim.settle(worker.client.kv.get('a'))
})
afterEach(() => sim.stop())

const LIMIT = { limit: 1, intervalMs: 60_000 }

test.each<[string, (client: Worker['client'], wait: WaitOptions) => Promise<unknown>]>([
  [
    "a permit from the rate limiter 'r'",
    (client, wait) => new RateLimiter(client, 'r', LIMIT).tryAcquire(wait),
  ],
  ['the transaction', (client, wait) => stm(client, (tx) => tx.get('a'), wait)],
  [
    "the enqueue request to the queue 'q'",
    (client, wait) => new Queue(client, 'q').enqueue(1, wait),
  ],
  [
    "an item from the queue 'q'",
    (client, { timeoutMs }) => new Queue(client, 'q').receive({ waitMs: timeoutMs }),
  ],
  [
    "the publish request to the topic 't'",
    (client, wait) => new Topic(client, 't').publish(1, wait),
  ],
  [
    'the registration of',
    (client, wait) =>
      new Registry(client, 'r').register({ name: 's', address: 'a', port: 1 }, wait),
  ],
])('a timeout error names %s (%#)', async (label, call) => {
  sim.cut(worker)
  const error = await sim.failure(call(worker.client, { timeoutMs: 3_000 }))
  expect(error).toMatchObject({
    code: 'unavailable',
    message: expect.stringMatching(/^Timed out .*: the cluster did not respond/),
    cause: expect.any(Error),
  })
  expect(error.message).toContain(`waiting for ${label}`)
})

test('a timeout error does not blame the cluster if it responded', async () => {
  const limiter = new RateLimiter(worker.client, 'r', LIMIT)
  await sim.settle(limiter.acquire())
  const { message } = await sim.failure(limiter.acquire({ waitMs: 1_000 }))
  expect(message).toMatch(/^A permit from the rate limiter 'r' did not become free within 1000 ms/)
  const queue = new Queue(worker.client, 'q', { lengthMax: 1 })
  await sim.settle(queue.enqueue(1))
  const full = queue.enqueue(2, { whenFull: 'wait', timeoutMs: 1_000 })
  expect((await sim.failure(full)).message).toMatch(/: the queue is full\.$/)
})

test("the error of an aborted call has the signal's reason as its cause", async () => {
  const controller = new AbortController()
  const waiting = new Queue(worker.client, 'q').receive({ signal: controller.signal })
  controller.abort('enough')
  expect(await sim.failure(waiting)).toMatchObject({
    code: 'cancelled',
    message: "The wait for an item from the queue 'q' was aborted.",
    cause: 'enough',
  })
})

test('a timeout error says why no endpoint responded', async () => {
  sim.cut(worker)
  await sim.run(10_000)
  const { message } = await sim.failure(
    new Topic(worker.client, 't').publish(1, { timeoutMs: 8_000 }),
  )
  expect(message).toMatch(/: the cluster did not respond \(.+\)/)
})

test('a timeout error says that the body of the transaction did not return', async () => {
  const stuck = stm(worker.client, () => new Promise<void>(() => {}), { timeoutMs: 1_000 })
  expect((await sim.failure(stuck)).message).toBe(
    'Timed out after 1000 ms waiting for the transaction: its body did not return.',
  )
})
