/** Queues when requests fail, and when workers crash, pause or are disconnected. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { isClaim, QueueSimulation } from '../../test/support/simulated-cluster/queue-simulation.js'
import { LostError } from '../index.js'

let sim: QueueSimulation

beforeEach(async () => {
  sim = await QueueSimulation.start()
})
afterEach(() => sim.stop())

describe('an enqueue', () => {
  test('adds the item only once if the response is lost', async () => {
    const user = sim.createUser('a')
    void user.worker.injectFault('Txn', 'answerLost')
    await sim.enqueue(user, 'x')
    expect(await sim.settle(user.queue.length())).toBe(1)
  })

  test('adds the item only once if it is consumed before the request is retried', async () => {
    const [a, b] = [sim.createUser('a'), sim.createUser('b')]
    const values: string[] = []
    b.queue.consume(({ value }) => void values.push(value))
    await sim.run(1_000)
    void a.worker.injectFault('Txn', 'answerLost')
    const enqueuing = a.queue.enqueueMany([{ value: 'x', id: 'mine' }])
    void a.worker.injectFault('Txn', 'held').then(async (deliver) => {
      await sim.run(500)
      await deliver()
    })
    expect(await sim.settle(enqueuing)).toEqual([{ id: 'mine', duplicate: false }])
    await sim.run(1_000)
    expect(values).toEqual(['x'])
  })

  test('adds the item only once if a delayed request arrives after it was consumed', async () => {
    const user = sim.createUser('a')
    const sent = user.worker.injectFault('Txn', 'arrivesLate')
    await sim.enqueue(user, 'x')
    await sim.settle((await sim.receive(user)).ack())
    const deliver = await sent
    await sim.settle(deliver())
    expect(await sim.settle(user.queue.length())).toBe(0)
  })

  test('adds the item only once if a delayed request arrives after the deduplication marker has expired', async () => {
    const user = sim.createUser('a', { dedupSeconds: 10 })
    const sent = user.worker.injectFault('Txn', 'arrivesLate')
    await sim.enqueue(user, 'x')
    await sim.settle((await sim.receive(user)).ack())
    await sim.run(30_000)
    const deliver = await sent
    await sim.settle(deliver().catch(() => {}))
    expect(await sim.settle(user.queue.length())).toBe(0)
  })

  test('succeeds if it fills the queue up to lengthMax and the response is lost', async () => {
    const user = sim.createUser('a', { lengthMax: 2 })
    await sim.enqueue(user, 'x')
    void user.worker.injectFault('Txn', 'answerLost')
    await sim.enqueue(user, 'y')
    expect(await sim.settle(user.queue.length())).toBe(2)
  })

  test('fails with outcome-unknown if it times out without a response', async () => {
    const user = sim.createUser('a')
    await sim.enqueue(user, 'x')
    void user.worker.injectFault('Txn', 'answerLost').then(() => sim.cut(user.worker))
    const failed = await sim.failure(user.queue.enqueue('y', { timeoutMs: 3_000 }))
    expect(failed).toMatchObject({ code: 'outcome-unknown', outcomeUnknown: true })
  })

  test('uses a new lease if the lease of the deduplication markers was revoked', async () => {
    const user = sim.createUser('a')
    await sim.enqueue(user, 'x')
    const [seen] = (await sim.settle(user.worker.client.kv.getAll('q/seen/'))).kvs
    await sim.settle(user.worker.client.lease.revoke(seen!.lease))
    await sim.enqueue(user, 'y')
    expect(await sim.settle(user.queue.length())).toBe(2)
  })
})

describe('a claim', () => {
  test('succeeds and counts as one attempt if the response is lost', async () => {
    const user = sim.createUser('a')
    await sim.enqueue(user, 'x')
    void user.worker.injectFault('Txn', 'answerLost', isClaim)
    const item = await sim.receive(user)
    expect([item.value, item.attempt]).toEqual(['x', 1])
    await sim.settle(item.ack())
    expect(await sim.leftovers()).toEqual([])
  })

  test('has no effect if it arrives after another claim', async () => {
    const [a, b] = [sim.createUser('a'), sim.createUser('b')]
    await sim.enqueue(b, 'x')
    const sent = a.worker.injectFault('Txn', 'arrivesLate', isClaim)
    const controller = new AbortController()
    const waiting = a.queue.receive({ signal: controller.signal })
    const deliver = await sim.settle(sent)
    controller.abort()
    await sim.failure(waiting)
    const item = await sim.receive(b)
    await sim.settle(deliver())
    await sim.settle(item.ack())
    expect(await sim.leftovers()).toEqual([])
  })
})

describe('an ack', () => {
  test('succeeds if the response is lost', async () => {
    const user = sim.createUser('a')
    await sim.enqueue(user, 'x')
    const item = await sim.receive(user)
    void user.worker.injectFault('Txn', 'answerLost')
    await sim.settle(item.ack())
    expect(await sim.leftovers()).toEqual([])
  })

  test('fails if its worker was disconnected and another worker has claimed the item', async () => {
    const [a, b] = [sim.createUser('a'), sim.createUser('b')]
    await sim.enqueue(a, 'x')
    const item = await sim.receive(a)
    sim.cut(a.worker)
    const acking = item.ack()
    const again = await sim.receive(b, { waitMs: 30_000 })
    expect(item.signal.aborted || !item.held).toBe(true)
    sim.heal()
    expect(await sim.failure(acking)).toBeInstanceOf(LostError)
    expect(again.held).toBe(true)
    await sim.settle(again.ack())
  })

  test('has no effect if it arrives after another worker has claimed the item', async () => {
    const [a, b] = [sim.createUser('a'), sim.createUser('b')]
    await sim.enqueue(a, 'x')
    const item = await sim.receive(a)
    const sent = a.worker.injectFault('Txn', 'arrivesLate')
    const acking = sim.failure(item.ack())
    const deliver = await sim.settle(sent)
    sim.cut(a.worker)
    const again = await sim.receive(b, { waitMs: 30_000 })
    expect(await acking).toBeInstanceOf(LostError)
    await sim.settle(deliver().catch(() => {}))
    expect(again.held).toBe(true)
    await sim.settle(again.ack())
  })

  test("fails if it is retried after another worker's ack", async () => {
    const [a, b] = [
      sim.createUser('a', { ttlSeconds: 2 }),
      sim.createUser('b', { backoffMs: () => 0 }),
    ]
    await sim.enqueue(a, 'x')
    const item = await sim.receive(a)
    void a.worker.injectFault('Txn', 'arrivesLate')
    const second = a.worker.injectFault('Txn', 'held')
    const acking = sim.failure(item.ack())
    const deliver = await sim.settle(second)
    sim.cut(a.worker)
    const again = await sim.receive(b, { waitMs: 30_000 })
    await sim.settle(again.ack())
    sim.heal()
    await deliver()
    expect(await acking).toBeInstanceOf(LostError)
  })
})

describe('a worker', () => {
  test('loses its items to other workers after a crash, once the TTL and the delay have passed', async () => {
    const [a, b] = ['a', 'b'].map((owner) => sim.createUser(owner, { backoffMs: () => 2_000 }))
    const got: number[] = []
    b!.queue.consume(({ attempt }) => void got.push(attempt))
    await sim.run(1_000)
    const waiting = a!.queue.claim({ max: 3 })
    await sim.settle(b!.queue.enqueueMany([{ value: 'x' }, { value: 'y' }, { value: 'z' }]))
    const claimed = (await sim.settle(waiting)).length
    sim.kill(a!.worker)
    await sim.run(9_000)
    expect(got).toHaveLength(3 - claimed)
    await sim.until('all items are processed', () => got.length === 3, 10_000)
    expect(got.filter((attempt) => attempt === 2)).toHaveLength(claimed)
  })

  test('gets an item again after the backoff if another client has deleted its claim', async () => {
    const [a, b] = [sim.createUser('a'), sim.createUser('b', { backoffMs: () => 2_000 })]
    const waiting = b.queue.receive()
    await sim.run(1_000)
    await sim.enqueue(a, 'x', 'y')
    const held = await sim.settle(waiting)
    const again = b.queue.receive()
    await sim.settle(again)
    await sim.settle(a.worker.client.kv.delete({ prefix: 'q/status/worker/' }))
    const beganMs = sim.now
    expect((await sim.receive(b)).id).toBe(held.id)
    expect(sim.now - beganMs).toBeGreaterThanOrEqual(1_900)
  })

  test('finds out after a pause that it has lost its item', async () => {
    const [a, b] = [sim.createUser('a'), sim.createUser('b')]
    await sim.enqueue(a, 'x')
    const item = await sim.receive(a)
    a.worker.clock.pause()
    const again = await sim.receive(b, { waitMs: 30_000 })
    expect(again.fencingToken).toBeGreaterThan(item.fencingToken)
    expect(item.held).toBe(false)
    a.worker.clock.resume()
    expect(await sim.failure(item.ack())).toBeInstanceOf(LostError)
    const guarded = a.worker.client.txn().if(...item.guard())
    const { succeeded } = await sim.settle(guarded.commit())
    expect(succeeded).toBe(false)
  })

  test('continues with a new session after a long disconnection', async () => {
    const [a, b] = [sim.createUser('a'), sim.createUser('b')]
    const got: string[] = []
    const lost: string[] = []
    let finish = () => {}
    const consumer = a.queue.consume(async ({ value }) => {
      got.push(value)
      if (value === 'x') await new Promise<void>((resolve) => (finish = resolve))
    })
    consumer.on('lost', ({ item }) => lost.push(item.value))
    await sim.enqueue(b, 'x')
    await sim.until('the handler has started', () => got.length === 1)
    sim.cut(a.worker)
    await sim.run(15_000)
    finish()
    sim.heal()
    await sim.until('the item is delivered again', () => got.length === 2, 30_000)
    finish()
    await sim.run(1_000)
    expect(lost).toEqual(['x'])
    expect(await sim.leftovers()).toEqual([])
  })

  test('continues if the revision at which its watch would resume was compacted', async () => {
    const [a, b] = [sim.createUser('a'), sim.createUser('b')]
    const got: string[] = []
    a.queue.consume(({ value }) => void got.push(value), { concurrency: 2 })
    await sim.enqueue(b, 'x')
    await sim.until('the item is done', () => got.length === 1)
    await sim.run(1_000)
    sim.cut(a.worker)
    await sim.enqueue(b, 'y', 'z')
    const revision = (await sim.settle(b.worker.client.kv.getAll('q/'))).revision
    await sim.settle(b.worker.client.kv.compact(revision))
    await sim.run(3_000)
    sim.heal()
    await sim.until('all items are done', () => got.length === 3, 30_000)
  })
})

test('each item is processed once even if the leader crashes', async () => {
  const three = await QueueSimulation.start(3)
  try {
    const users = ['a', 'b', 'c'].map((owner) => three.createUser(owner, { ttlSeconds: 20 }))
    const done: string[] = []
    for (const { queue } of users) {
      const consumer = queue.consume(() => {}, { concurrency: 4 })
      consumer.on('acked', ({ value }) => done.push(value))
    }
    const all = Array.from({ length: 60 }, (_, i) => ({ value: `${i}` }))
    const enqueuing = users[0]!.queue.enqueueMany(all)
    await three.run(100)
    await three.members.kill(await three.members.leader())
    await three.settle(enqueuing)
    await three.until('all are done', () => done.length >= 60, 60_000)
    expect(new Set(done).size).toBe(60)
    expect(done).toHaveLength(60)
  } finally {
    await three.stop()
  }
})
