/** Mutexes when responses are lost, requests are delayed or rejected, and the leader changes. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { KeyValue } from '../../client/index.js'
import { MutexSimulation } from '../../test/support/simulated-cluster/mutex-simulation.js'
import { MultiLock, Mutex, Semaphore, Session, SessionSource } from '../index.js'

let sim: MutexSimulation

beforeEach(async () => {
  sim = await MutexSimulation.start()
})
afterEach(() => sim.stop())

describe('a mutex', () => {
  test('creates its key only once if the response is lost', async () => {
    const { mutex, worker } = await sim.createContestant('a')
    void worker.injectFault('Txn', 'answerLost')
    const lock = await sim.acquire(mutex)
    expect(await sim.keys()).toEqual([lock.key])
    const found = await sim.settle(worker.client.kv.get(lock.key))
    expect(found!.createRevision).toBe(lock.fencingToken)
    await sim.release(lock)
    expect(await sim.keys()).toEqual([])
  })

  test("keeps a waiter's place in the queue if the response to its request is lost", async () => {
    const [a, b] = await sim.createContestants(2)
    const first = await sim.acquire(a!.mutex)
    void b!.worker.injectFault('Txn', 'answerLost')
    const waiting = b!.mutex.acquire()
    await sim.waitForQueueLength(a!.mutex, 2)
    await sim.run(1_000)
    expect(b!.worker.calls.get('Txn')).toBe(2)
    await sim.release(first)
    expect((await sim.settle(waiting)).held).toBe(true)
  })

  test('keeps its key and token when a delayed request to create the key arrives', async () => {
    const { mutex, worker } = await sim.createContestant('a')
    const sent = worker.injectFault('Txn', 'arrivesLate')
    const lock = await sim.acquire(mutex)
    const deliver = await sent
    await sim.settle(deliver())
    const found = await sim.settle(worker.client.kv.get(lock.key))
    expect(found!.createRevision).toBe(lock.fencingToken)
    await sim.release(lock)
    expect(await sim.keys()).toEqual([])
  })

  test('becomes free soon after the server has rejected the deletion of its key', async () => {
    const [a, b] = await sim.createContestants(2)
    const lock = await sim.acquire(a!.mutex)
    void a!.worker.injectFault('Txn', 'refused')
    await expect(sim.release(lock)).rejects.toMatchObject({ code: 'no-space' })
    expect(lock.held).toBe(false)
    expect((await sim.acquire(b!.mutex, { waitMs: 5_000 })).held).toBe(true)
  })

  test('passes to the next waiter even if the key of a timed-out wait is deleted late', async () => {
    const [a, b, c] = await sim.createContestants(3)
    const first = await sim.acquire(a!.mutex)
    const waiting = b!.mutex.acquire({ waitMs: 1_000 })
    waiting.catch(() => {})
    await sim.waitForQueueLength(a!.mutex, 2)
    const last = c!.mutex.acquire({ waitMs: 10_000 })
    await sim.waitForQueueLength(a!.mutex, 3)
    void b!.worker.injectFault('Txn', 'refused')
    await sim.run(1_100)
    await expect(waiting).rejects.toMatchObject({ code: 'busy' })
    await sim.release(first)
    expect((await sim.settle(last)).held).toBe(true)
  })

  test('becomes free even if a delayed request re-creates its key after the release', async () => {
    const [a, b] = await sim.createContestants(2)
    const sent = a!.worker.injectFault('Txn', 'arrivesLate')
    await sim.release(await sim.acquire(a!.mutex))
    const deliver = await sent
    await sim.settle(deliver())
    await sim.run(100)
    expect(await sim.keys()).toEqual([])
    expect((await sim.acquire(b!.mutex, { waitMs: 1_000 })).held).toBe(true)
  })

  test('becomes free even if the re-created key cannot be deleted at first', async () => {
    const [a, b] = await sim.createContestants(2)
    const sent = a!.worker.injectFault('Txn', 'arrivesLate')
    await sim.release(await sim.acquire(a!.mutex))
    const deliver = await sent
    void a!.worker.injectFault('Txn', 'refused')
    void a!.worker.injectFault('Range', 'refused')
    await sim.settle(deliver())
    await sim.run(100)
    expect(await sim.keys()).toHaveLength(1)
    expect((await sim.acquire(b!.mutex, { waitMs: 10_000 })).held).toBe(true)
  })

  test('can be acquired with tryAcquire while a request to create its key is delayed', async () => {
    const { mutex, worker, session } = await sim.createContestant('a')
    void worker.injectFault('Txn', 'arrivesLate')
    await sim.release(await sim.acquire(mutex))
    const lock = await sim.acquire(mutex)
    await sim.run(500)
    const tried = await sim.settle(lock.release().then(() => mutex.tryAcquire()))
    expect(tried?.held).toBe(true)
    await sim.run(500)
    const locks = new MultiLock(session, ['m', 'n'])
    const both = await sim.settle(tried!.release().then(() => locks.tryAcquire()))
    expect(both?.held).toBe(true)
  })

  test('becomes free even if a delayed request creates its key after an aborted wait', async () => {
    const { mutex, worker } = await sim.createContestant('a')
    const sent = worker.injectFault('Txn', 'arrivesLate')
    const controller = new AbortController()
    const waiting = mutex.acquire({ signal: controller.signal })
    const deliver = await sent
    controller.abort()
    expect((await sim.failure(waiting)).code).toBe('cancelled')
    await sim.run(500)
    expect(await sim.keys()).toEqual([])
    await sim.settle(deliver())
    await sim.run(100)
    expect(await sim.keys()).toEqual([])
  })

  test('is free even if the response to the release is lost', async () => {
    const { mutex, worker } = await sim.createContestant('a')
    const lock = await sim.acquire(mutex)
    void worker.injectFault('Txn', 'answerLost')
    await sim.release(lock)
    expect(await sim.keys()).toEqual([])
  })

  test('resolves release() even if no response arrives before the lease expires', async () => {
    const [a, b] = await sim.createContestants(2)
    const lock = await sim.acquire(a!.mutex)
    const sent = a!.worker.injectFault('Txn', 'held')
    const releasing = lock.release()
    const deliver = await sim.settle(sent)
    sim.cut(a!.worker)
    const next = await sim.acquire(b!.mutex)
    expect(a!.session.alive).toBe(false)
    sim.heal()
    await deliver()
    await sim.settle(releasing)
    expect(lock.signal.aborted).toBe(false)
    expect(next.held).toBe(true)
  })

  test('is released as soon as a lost connection is restored', async () => {
    const [a, b] = await sim.createContestants(2)
    const lock = await sim.acquire(a!.mutex)
    sim.cut(a!.worker)
    const releasing = lock.release()
    await sim.run(2_000)
    expect(await sim.keys()).toEqual([lock.key])
    sim.heal()
    await sim.settle(releasing)
    expect((await sim.acquire(b!.mutex, { waitMs: 1_000 })).held).toBe(true)
  })

  test('has one holder at a time, with increasing tokens, when the leader changes under load', async () => {
    const three = await MutexSimulation.start(3)
    try {
      const granted: number[] = []
      let inside = 0
      const worker = async (owner: string): Promise<void> => {
        const { client } = three.worker(owner)
        const session = await Session.create(client, { ttlSeconds: 20, owner })
        const mutex = new Mutex(session, 'm')
        for (let turn = 0; turn < 4; turn++) {
          await mutex.using(async ({ fencingToken }) => {
            expect(++inside).toBe(1)
            granted.push(fencingToken)
            await new Promise<void>((resolve) => client.clock.after(300, resolve))
            inside--
          })
        }
        await session.close()
      }
      const working = Promise.all(['a', 'b', 'c'].map(worker))
      await three.run(1_000)
      await three.members.kill(await three.members.leader())
      await three.settle(working)
      expect(granted).toHaveLength(12)
      expect(granted).toEqual([...granted].sort((x, y) => x - y))
      expect(await three.keys()).toEqual([])
    } finally {
      await three.stop()
    }
  })
})

describe.each([
  ['a mutex', (base: Session | SessionSource) => new Mutex(base, 'm')],
  ['a semaphore', (base: Session | SessionSource) => new Semaphore(base, 'm', { limit: 1 })],
])('a waiter for %s', (_, create) => {
  /** Removes the waiter's key, and releases the lock before the waiter's next renewal. */
  async function waitAfter(
    remove: (client: Session['client'], kv: KeyValue) => Promise<unknown>,
    outageMs = 0,
  ) {
    const [a, b] = await sim.createContestants(2)
    const { client } = a!.worker
    const held = await sim.settle<{ release(): Promise<void> }>(create(a!.session).acquire())
    const source = new SessionSource(b!.worker.client)
    const outcome = create(source)
      .acquire()
      .catch((error) => error)
    await sim.run(100)
    const { kvs } = await sim.settle(client.kv.getAll({ prefix: 'm/' }))
    await sim.settle(remove(client, kvs.find(({ lease }) => lease === source.current!.id)!))
    const checking = b!.worker.injectFault('LeaseTimeToLive', 'held')
    await sim.settle(held.release())
    const send = await sim.settle(checking)
    if (outageMs > 0) sim.cut(b!.worker)
    await send()
    await sim.run(outageMs)
    sim.heal()
    return sim.settle(outcome)
  }

  test.each([0, 3_000, 20_000])(
    'joins again after a revocation and an outage of %i ms',
    async (outageMs) => {
      const outcome = await waitAfter((client, { lease }) => client.lease.revoke(lease), outageMs)
      expect(outcome).toMatchObject({ held: true })
    },
  )

  test('fails if only its key is deleted', async () => {
    const outcome = await waitAfter((client, { key }) => client.kv.delete(key))
    expect(outcome).toMatchObject({ code: 'lost', reason: 'deleted' })
  })
})
