/** Limits hold for all consumers together, and cost no attempt. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { sleep } from '../../../client/internal.js'
import {
  isClaim,
  QueueSimulation,
  type QueueUser,
} from '../../../test/support/simulated-cluster/queue-simulation.js'
import { Queue } from '../../index.js'

let sim: QueueSimulation
let producer: QueueUser
let queue: Queue<string>

beforeEach(async () => {
  sim = await QueueSimulation.start()
  producer = sim.createUser('producer')
  queue = producer.queue
})
afterEach(() => sim.stop())

test('concurrency holds while it is changed, and while dispatchers leave', async () => {
  let [running, runningMax] = [0, 0]
  const users = await sim.startConsumers(
    4,
    async (_item, { worker }) => {
      runningMax = Math.max(runningMax, ++running)
      await sleep(worker.clock, 300)
      running--
    },
    { concurrency: 10 },
  )
  await sim.settle(queue.setLimits({ concurrency: 3 }))
  await sim.fill(producer, 200)
  for (const [i, concurrency] of [3, 12, 1].entries()) {
    await sim.settle(queue.setLimits({ concurrency }))
    await sim.run(400)
    runningMax = 0
    await sim.settle(users[i]!.queue.close())
    await sim.run(1_000)
    expect([runningMax, await sim.settle(queue.getLimits())]).toEqual([
      concurrency,
      { concurrency },
    ])
  }
})

test.each([1_000, 10_000])(
  'no %i ms have more starts than the rate allows, also across restarts',
  async (intervalMs) => {
    await sim.settle(queue.setLimits({ rate: { limit: 5, intervalMs } }))
    await sim.fill(producer, 30)
    const starts: number[] = []
    while (starts.length < 30) {
      const user = sim.createUser(`v${sim.now}`, { attemptsMax: 1 })
      user.queue.consume(() => starts.push(sim.now), {
        concurrency: 3,
        prefetch: 9,
        handlerTimeoutMs: 10,
      })
      await sim.run(1.3 * intervalMs)
      await sim.settle(user.queue.close())
    }
    const spans = starts.slice(5).map((ms, i) => ms - starts[i]!)
    expect(Math.min(...spans)).toBeGreaterThanOrEqual(intervalMs)
    expect(Math.max(...spans)).toBeLessThan(intervalMs + 1_000)
    await sim.settle(queue.setLimits({}))
    expect(await sim.leftovers()).toEqual([])
  },
)

const HOURLY = { rate: { limit: 3, intervalMs: 3_600_000 } }

test.each(['result', 'remove', 'upsert'] as const)(
  '%s() during an offer spends none of the rate',
  async (call) => {
    await sim.settle(queue.setLimits(HOURLY))
    let count = 0
    const [user] = await sim.startConsumers(1, () => count++)
    const sent = user!.worker.injectFault('Txn', 'held', isClaim)
    const [id] = await sim.enqueue(producer, 'x')
    const deliver = await sim.settle(sent)
    const changing = call === 'upsert' ? queue.upsert(id!, 'y') : queue[call](id!)
    await sim.run(20)
    await deliver()
    await sim.settle<unknown>(changing)
    await sim.fill(producer, 5)
    await sim.run(2_000)
    expect(count).toBe(3)
  },
)

test.each(['closes', 'dies'])(
  'an unused offer spends none of the rate if its dispatcher %s',
  async (end) => {
    await sim.settle(queue.setLimits(HOURLY))
    const first = sim.createUser('first', { ttlSeconds: 60 })
    await sim.enqueue(producer, 'x')
    await sim.settle((await sim.receive(first)).ack())
    let count = 1
    const [second] = await sim.startConsumers(1, () => count++, { concurrency: 2 })
    const sent = second!.worker.injectFault('Txn', 'held', isClaim)
    await sim.fill(producer, 5)
    const deliver = await sim.settle(sent)
    if (end === 'dies') sim.kill(first.worker)
    else await sim.settle(first.queue.close())
    await sim.run(2_500)
    await deliver()
    await sim.run(2_000)
    expect(count).toBe(3)
  },
)

test.each([
  [500, 1_600, 8, 'new processes'],
  [200, 250, 8, 'one process'],
  [2_000, 2_600, 8, 'new processes'],
  [2_000, 800, 3, 'new processes'],
  [10_000, 10_100, 8, 'new processes'],
])(
  'at one claim in %i ms, 8 short visits %i ms apart get %i, from %s',
  async (intervalMs, gapMs, count, from) => {
    await sim.settle(queue.setLimits({ rate: { limit: 1, intervalMs } }))
    await sim.fill(producer, 10)
    const starts: number[] = []
    for (let i = 0; i < 8; i++) {
      const { client } = from === 'one process' ? producer.worker : sim.worker(`visitor${i}`)
      const visitor = new Queue(client, 'q')
      // Under a rate limit, a `waitMs` of 100 would last longer.
      const visit = new AbortController()
      visitor.client.clock.after(100, () => visit.abort())
      const receiving = visitor.receive({ signal: visit.signal }).then(
        () => starts.push(sim.now),
        () => {},
      )
      await sim.settle(receiving.then(() => visitor.close({ drainMs: 0 })))
      await sim.run(gapMs)
    }
    expect(starts).toHaveLength(count)
    for (const [i, ms] of starts.slice(1).entries())
      expect(ms - starts[i]!).toBeGreaterThanOrEqual(intervalMs)
  },
)

test('a claim that was sent before the limit is rejected', async () => {
  let count = 0
  const [user] = await sim.startConsumers(1, () => new Promise(() => count++), { concurrency: 5 })
  const sent = user!.worker.injectFault('Txn', 'held', isClaim)
  await sim.fill(producer, 5)
  const deliver = await sim.settle(sent)
  await sim.settle(queue.setLimits({ concurrency: 2 }))
  await deliver()
  await sim.run(2_000)
  expect(count).toBe(2)
})

test('setConcurrency starts more handlers at once, and lets running ones finish', async () => {
  await sim.fill(producer, 50)
  const consumer = queue.consume(() => sleep(producer.worker.clock, 1_000))
  const counts: number[] = []
  for (const [concurrency, waitMs] of [
    [1, 100],
    [5, 100],
    [2, 100],
    [2, 1_000],
  ] as const) {
    consumer.setConcurrency(concurrency)
    await sim.run(waitMs)
    counts.push(consumer.running)
  }
  expect(counts).toEqual([1, 5, 5, 2])
  expect(() => consumer.setConcurrency(0)).toThrow(/concurrency must/)
})

test.each([
  undefined,
  { concurrency: 0 },
  { groupConcurrency: 1.5 },
  { rate: 5 },
  { rate: { limit: 5 } },
  { max: 1 },
])('rejects the limits %j', async (limits) => {
  expect((await sim.failure(queue.setLimits(limits as never))).code).toBe('invalid-argument')
})
