/** Consumers: distribution of items, handlers, and closing. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import {
  isSettling,
  QueueSimulation,
  type QueueUser,
} from '../../../test/support/simulated-cluster/queue-simulation.js'
import type { QueueItem } from '../../index.js'

let sim: QueueSimulation

beforeEach(async () => {
  sim = await QueueSimulation.start()
})
afterEach(() => sim.stop())

const txns = ({ worker }: QueueUser) => worker.calls.get('Txn') ?? 0

describe('twenty idle consumers', () => {
  const CONSUMERS = 20
  let users: QueueUser[]
  let producer: QueueUser
  let done: string[]
  /** Number of items that each consumer has processed. */
  let shares: number[]

  beforeEach(async () => {
    done = []
    shares = Array.from({ length: CONSUMERS }, () => 0)
    producer = sim.createUser('producer')
    users = shares.map((_, i) => sim.createUser(`c${i}`))
    for (const [i, { queue }] of users.entries())
      queue.consume(({ value }) => {
        shares[i]!++
        done.push(value)
      })
    // Each of so many workers reads the roles once more, 5 s after its start.
    await sim.run(6_000)
  })

  test('send one offer, one claim and one ack per item, without competing for it', async () => {
    const ITEMS = 100
    const before = users.reduce((sum, user) => sum + txns(user), 0)
    for (let i = 0; i < ITEMS; i++) {
      await sim.enqueue(producer, `${i}`)
      await sim.run(20)
    }
    await sim.until('all items are done', () => done.length === ITEMS)
    const transactions = users.reduce((sum, user) => sum + txns(user), 0) - before
    expect(transactions - 3 * ITEMS).toBeLessThanOrEqual(0)
    // Items are assigned in turn, so every consumer gets some.
    expect(Math.min(...shares)).toBe(5)
    expect(Math.max(...shares)).toBe(5)
  })

  test('share a burst of items, and process each item once', async () => {
    const ITEMS = 200
    const before = users.reduce((sum, user) => sum + txns(user), 0)
    const all = Array.from({ length: ITEMS }, (_, i) => ({ value: `${i}` }))
    await sim.settle(producer.queue.enqueueMany(all))
    await sim.until('all items are done', () => done.length >= ITEMS)
    expect(new Set(done).size).toBe(ITEMS)
    expect(done).toHaveLength(ITEMS)
    const transactions = users.reduce((sum, user) => sum + txns(user), 0) - before
    expect(transactions - 2 * ITEMS).toBeLessThan(ITEMS / 4)
  })

  test('take over the items of paused consumers', async () => {
    for (const { worker } of users.slice(0, 10)) worker.clock.pause()
    await sim.enqueue(producer, 'x')
    const beganMs = sim.now
    await sim.until('the item is done', () => done.length === 1, 2_000)
    expect(sim.now - beganMs).toBeLessThan(700)
  })
})

describe('a consumer', () => {
  test('processes `concurrency` items at a time, and claims at most `prefetch` more', async () => {
    const user = sim.createUser('a')
    const all = Array.from({ length: 10 }, (_, i) => ({ value: `${i}` }))
    await sim.settle(user.queue.enqueueMany(all))
    const finish: (() => void)[] = []
    const handler = () => new Promise<void>((resolve) => finish.push(resolve))
    const consumer = user.queue.consume(handler, { concurrency: 3, prefetch: 2 })
    await sim.run(1_000)
    expect(consumer.running).toBe(3)
    expect((await sim.settle(user.queue.inspect())).inflight).toHaveLength(5)
    finish.shift()!()
    await sim.run(1_000)
    expect(consumer.running).toBe(3)
    const report = await sim.settle(user.queue.inspect())
    expect([report.inflight.length, report.ready.length]).toEqual([5, 4])
    const closing = consumer.close({ drainMs: 5_000 })
    for (const one of finish) one()
    await sim.settle(closing)
    const rest = await sim.settle(user.queue.inspect())
    expect(rest.inflight).toEqual([])
    // Prefetched items were returned to their positions without counting an attempt.
    expect(rest.ready.map(({ attempts }) => attempts)).toEqual([0, 0, 0, 0, 0, 0])
  })

  test('delivers an item again after a delay if its handler fails', async () => {
    const user = sim.createUser('a', { backoffMs: (attempts) => attempts * 1_000 })
    const atMs: number[] = []
    const failures: unknown[] = []
    const consumer = user.queue.consume(({ attempt }) => {
      atMs.push(sim.now)
      if (attempt < 3) throw new Error(`not yet ${attempt}`)
    })
    consumer.on('failed', ({ error, dead }) => failures.push([(error as Error).message, dead]))
    await sim.enqueue(user, 'x')
    await sim.until('the item is done', () => atMs.length === 3, 10_000)
    expect(atMs[1]! - atMs[0]!).toBeGreaterThanOrEqual(1_000)
    expect(atMs[2]! - atMs[1]!).toBeGreaterThanOrEqual(2_000)
    expect(failures).toEqual([
      ['not yet 1', false],
      ['not yet 2', false],
    ])
    await sim.run(100)
    expect(await sim.settle(user.queue.length())).toBe(0)
  })

  test('accepts a handler that acknowledges the item itself', async () => {
    const user = sim.createUser('a')
    const errors: unknown[] = []
    let runs = 0
    const consumer = user.queue.consume(async (item) => {
      runs++
      await item.ack()
      throw new Error('afterwards')
    })
    consumer.on('error', (error) => errors.push(error))
    await sim.enqueue(user, 'x')
    await sim.run(5_000)
    expect([runs, errors]).toEqual([1, []])
    expect(await sim.leftovers()).toEqual([])
  })

  test.each([
    ['an ack', false],
    ['a nack', true],
  ])(
    'retries if %s is rejected, and holds the item until a retry succeeds',
    async (_request, fails) => {
      const user = sim.createUser('a', { backoffMs: () => 10 })
      const errors: unknown[] = []
      let runs = 0
      const consumer = user.queue.consume(async () => {
        if (++runs > 1) return
        // An ack that is rejected with its batch is sent again on its own.
        for (let i = 0; i < (fails ? 3 : 6); i++)
          void user.worker.injectFault('Txn', 'refused', isSettling)
        if (fails) throw new Error('not yet')
      })
      consumer.on('error', (error) => errors.push((error as { code?: string }).code))
      await sim.enqueue(user, 'x')
      await sim.until('the request is rejected', () => errors.length === 3, 20_000)
      await sim.run(10_000)
      expect([errors, runs]).toEqual([['no-space', 'no-space', 'no-space'], fails ? 2 : 1])
      expect(await sim.leftovers()).toEqual([])
    },
  )

  test('continues once the server accepts requests again', async () => {
    const user = sim.createUser('a')
    const errors: unknown[] = []
    const done: string[] = []
    const consumer = user.queue.consume(({ value }) => void done.push(value))
    consumer.on('error', (error) => errors.push((error as { code?: string }).code))
    await sim.run(1_000)
    for (let i = 0; i < 100; i++) void user.worker.injectFault('Txn', 'refused')
    await sim.enqueue(sim.createUser('b'), 'x')
    await sim.until('the request is rejected', () => errors.length >= 3, 20_000)
    user.worker.clearFaults()
    await sim.until('the item is done', () => done.length === 1, 20_000)
  })

  test('fails an attempt that exceeds its time limit, even if the handler ignores its signal', async () => {
    const user = sim.createUser('a', { attemptsMax: 1 })
    let signal: AbortSignal | undefined
    const done: string[] = []
    user.queue.consume(
      ({ value }, given) => {
        if (value === 'good') return done.push(value)
        signal = given
        return new Promise(() => {})
      },
      { handlerTimeoutMs: 1_000 },
    )
    await sim.enqueue(user, 'stuck', 'good')
    await sim.until('the next item is done', () => done.length === 1, 7_000)
    expect(signal!.aborted).toBe(true)
    expect(await sim.settle(user.queue.dead.list())).toMatchObject([
      { value: 'stuck', error: expect.stringMatching(/1000 ms/) },
    ])
  })

  test('aborts its handlers and returns their items when it is closed', async () => {
    const [a, b] = [sim.createUser('a'), sim.createUser('b')]
    await sim.enqueue(a, 'x')
    const signals: AbortSignal[] = []
    const consumer = a.queue.consume((_item, signal) => {
      signals.push(signal)
      return new Promise(() => {})
    })
    await sim.run(500)
    const beganMs = sim.now
    await sim.settle(consumer.close({ drainMs: 2_000 }))
    expect(sim.now - beganMs).toBeGreaterThanOrEqual(2_000)
    expect(signals[0]!.aborted).toBe(true)
    const item = await sim.receive(b, { waitMs: 1_000 })
    expect(item.attempt).toBe(1)
  })

  test('stops when its signal aborts', async () => {
    const user = sim.createUser('a')
    const controller = new AbortController()
    const consumer = user.queue.consume(() => {}, { signal: controller.signal })
    controller.abort()
    expect(await sim.settle(consumer.ended)).toBeUndefined()
    await sim.settle(user.queue.close())
    await sim.settle(user.queue.close())
  })

  test('shares the work with another consumer on the same Queue object', async () => {
    const user = sim.createUser('a')
    const seen = new Set<string>()
    for (let i = 0; i < 2; i++) user.queue.consume(({ value }) => void seen.add(value))
    await sim.enqueue(user, 'x', 'y', 'z')
    await sim.until('all items are done', () => seen.size === 3, 3_000)
  })
})

test('closing a queue returns its claimed items', async () => {
  const [a, b] = [sim.createUser('a'), sim.createUser('b')]
  await sim.enqueue(a, 'x')
  const item: QueueItem<string> = await sim.receive(a)
  await sim.settle(a.queue.close())
  expect(item.signal.aborted).toBe(true)
  expect((await sim.receive(b, { waitMs: 3_000 })).id).toBe(item.id)
})

test('the only consumer keeps the order while the key of its lost session still exists', async () => {
  const [user, producer] = [sim.createUser('a', { ttlSeconds: 5 }), sim.createUser('p')]
  const waiting = user.queue.claim({ max: 2 })
  await sim.run(100)
  const { kv } = producer.worker.client
  const [key] = (await sim.settle(kv.getAll('q/status/worker/'))).kvs
  sim.cut(user.worker)
  await sim.run(10_000)
  sim.heal()
  await sim.run(5_000)
  // Brings the key back, as a copy that lags behind the store would show it.
  await sim.settle(producer.worker.client.lease.grant(60, { id: key!.lease }))
  await sim.settle(kv.put(key!.key, key!.value, { lease: key!.lease }))
  const values = ['a', 'b', 'c', 'd'].map((value) => ({ value }))
  await sim.settle(producer.queue.enqueueMany(values))
  expect((await sim.settle(waiting)).map(({ value }) => value)).toEqual(['a', 'b'])
})
