/** Sessions: renewal, loss, and signals that abort before the lease expires. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { Keyspace } from '../../../client/index.js'
import {
  RecipeSimulation,
  type Worker,
} from '../../../test/support/simulated-cluster/recipe-simulation.js'
import {
  Election,
  LeaderSelector,
  LostError,
  MultiLock,
  Mutex,
  Queue,
  RWLock,
  Semaphore,
  Session,
  SessionSource,
} from '../../index.js'

let sim: RecipeSimulation
let worker: Worker

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  worker = sim.worker('w')
})
afterEach(() => sim.stop())

const create = (options = {}) => sim.settle(Session.create(worker.client, options))

/** Waits until the lease has expired on the server, and returns the time. */
const waitForExpiry = async (id: bigint): Promise<number> => {
  const leader = await sim.members.leader()
  const isGone = () => leader.member!.machine.lessor.timeToLive(id) === undefined
  await sim.until('the lease has expired', isGone)
  return sim.now
}

describe('a session', () => {
  test('stays alive while its lease is renewed, and revokes the lease on close()', async () => {
    const session = await create({ ttlSeconds: 5 })
    await sim.settle(worker.client.kv.put('here', 'yes', { lease: session.id }))
    await sim.run(60_000)
    expect(session.alive).toBe(true)
    expect(await sim.keys()).toEqual(['here'])
    await sim.settle(session.close())
    expect(await sim.keys()).toEqual([])
    expect(session.signal.reason).toMatchObject({ code: 'lost', reason: 'closed' })
    expect(await session.done).toBe(session.signal.reason)
    expect(() => session.check()).toThrow(LostError)
  })

  test('aborts its signal before the lease expires on the server if it is disconnected', async () => {
    const session = await create({ ttlSeconds: 10 })
    await sim.run(27_500)
    const cutAtMs = sim.now
    sim.cut(worker)
    let abortedAtMs = 0
    session.signal.addEventListener('abort', () => {
      abortedAtMs = sim.now
    })
    const endedAtMs = await waitForExpiry(session.id)
    expect(abortedAtMs).toBeGreaterThan(cutAtMs)
    expect(abortedAtMs).toBeLessThan(endedAtMs)
    // The signal aborts a tenth of the TTL before the lease expires.
    expect(endedAtMs - abortedAtMs).toBeGreaterThanOrEqual(1_000)
    expect(session.signal.reason).toMatchObject({ reason: 'expired' })
  })

  test('stays lost even if the lease could be renewed again', async () => {
    const session = await create({ ttlSeconds: 10, marginMs: 4_000 })
    sim.cut(worker)
    await sim.until('the session is lost', () => session.signal.aborted)
    sim.heal()
    await sim.run(1_000)
    const { ttlSeconds } = await sim.settle(worker.client.lease.timeToLive(session.id))
    expect(ttlSeconds).toBeGreaterThan(0)
    expect(session.alive).toBe(false)
    await sim.run(10_000)
    expect(session.alive).toBe(false)
    await waitForExpiry(session.id)
  })

  test('is lost after a long pause of its process, even before any timer has run', async () => {
    const session = await create({ ttlSeconds: 10 })
    worker.clock.pause()
    await sim.run(20_000)
    expect(session.signal.aborted).toBe(false)
    expect(session.alive).toBe(false)
    expect(session.signal.aborted).toBe(true)
  })

  describe('aborts all signals that depend on it', () => {
    /** Locks, leaderships and waiting calls on one session. */
    const createHolders = async () => {
      const session = await create({ ttlSeconds: 10 })
      const other = await sim.settle(Session.create(sim.worker('other').client))
      await sim.settle(new Mutex(other, 'busy').acquire())
      await sim.settle(new RWLock(other, 'read').read.acquire())
      const holders = await sim.settle(
        Promise.all([
          new Mutex(session, 'mutex').acquire(),
          new RWLock(session, 'rw').read.acquire(),
          new Semaphore(session, 'semaphore', { limit: 1 }).acquire(),
          new MultiLock(session, ['m1', 'm2']).acquire(),
          new Election(session, 'election').campaign('x'),
        ]),
      )
      const waiters = [
        new Mutex(session, 'busy').acquire(),
        new RWLock(session, 'read').write.acquire(),
      ]
      for (const waiter of waiters) waiter.catch(() => {})
      // Too short for watches on the keys to start, so only the session can report the loss.
      await sim.run(100)
      return { session, holders, waiters }
    }

    test('before its lease expires, if the connection is lost', async () => {
      const { session, holders, waiters } = await createHolders()
      const abortedAtMs: number[] = []
      for (const { signal } of holders)
        signal.addEventListener('abort', () => abortedAtMs.push(sim.now))
      sim.cut(worker)
      const failures = waiters.map((waiter) => sim.failure(waiter))
      const endedAtMs = await waitForExpiry(session.id)
      expect(abortedAtMs).toHaveLength(holders.length)
      expect(Math.max(...abortedAtMs)).toBeLessThan(endedAtMs)
      for (const { signal } of holders) expect(signal.reason).toMatchObject({ reason: 'expired' })
      for (const failure of failures) expect(await failure).toBeInstanceOf(LostError)
    })

    test('on the first check or timer after a pause of the process', async () => {
      const { holders, waiters } = await createHolders()
      worker.clock.pause()
      await sim.run(20_000)
      expect(holders.some(({ signal }) => signal.aborted)).toBe(false)
      const [lock, ...others] = holders
      expect(lock.held).toBe(false)
      // One check reports the loss to all of them.
      for (const { signal } of others) expect(signal.aborted).toBe(true)
      worker.clock.resume()
      for (const waiter of waiters) expect(await sim.failure(waiter)).toBeInstanceOf(LostError)
    })
  })

  test('is lost when the server has revoked its lease', async () => {
    const session = await create()
    const other = sim.worker('other')
    await sim.settle(other.client.lease.revoke(session.id))
    await sim.until('the session is lost', () => session.signal.aborted)
    expect(session.signal.reason).toMatchObject({ reason: 'expired' })
  })

  test('is lost when its client is closed', async () => {
    const session = await create()
    worker.client.close()
    expect(session.signal.reason).toMatchObject({ reason: 'client-closed' })
    await session.close()
  })

  test('survives a leader change', async () => {
    const three = await RecipeSimulation.start(3)
    try {
      const { client } = three.worker('w')
      const session = await three.settle(Session.create(client, { ttlSeconds: 10 }))
      await three.members.kill(await three.members.leader())
      await three.run(40_000)
      expect(session.alive).toBe(true)
    } finally {
      await three.stop()
    }
  })

  test('leaves no timers after close()', async () => {
    // Connect first, so that the timers of the connection do not count.
    await sim.settle(worker.client.kv.get('warm'))
    const before = sim.members.clock.timerCount
    const session = await create()
    expect(sim.members.clock.timerCount).toBeGreaterThan(before)
    await sim.settle(session.close())
    expect(sim.members.clock.timerCount).toBe(before)
  })

  test('can be closed during an outage', async () => {
    const session = await create({ ttlSeconds: 10 })
    sim.cut(worker)
    const beganAtMs = sim.now
    await sim.settle(session.close())
    expect(sim.now - beganAtMs).toBeLessThanOrEqual(12_000)
  })

  test.each([{ ttlSeconds: 0 }, { ttlSeconds: 1.5 }, { marginMs: 6_000 }, { owner: '' }])(
    'rejects %j',
    async (options) => {
      const error = await sim.failure(Session.create(worker.client, options))
      expect(error.code).toBe('invalid-argument')
    },
  )
})

describe('a lease', () => {
  test('is granted only once if the response is lost', async () => {
    void worker.injectFault('LeaseGrant', 'answerLost')
    const session = await create()
    expect(await sim.settle(worker.client.lease.list())).toEqual([session.id])
    expect(session.alive).toBe(true)
  })

  test('can be resumed by another process, with its keys, once it is orphaned', async () => {
    const session = await create({ ttlSeconds: 10 })
    await sim.settle(worker.client.kv.put('here', 'yes', { lease: session.id }))
    session.orphan()
    expect(session.signal.reason).toMatchObject({ reason: 'orphaned' })
    await sim.settle(session.close())
    const next = sim.worker('next')
    await sim.run(5_000)
    const resumed = await sim.settle(Session.resume(next.client, session.id))
    expect(resumed.ttlSeconds).toBe(10)
    await sim.run(30_000)
    expect(resumed.alive).toBe(true)
    expect(await sim.keys()).toEqual(['here'])
  })

  test.each([0, -1, 1.5, Number.NaN, Number.POSITIVE_INFINITY])(
    'of %d seconds is rejected by sessions, session sources and recipes',
    async (ttlSeconds) => {
      const { client } = worker
      const invalid = expect.objectContaining({
        code: 'invalid-argument',
        message: expect.stringContaining('ttlSeconds'),
      })
      expect(await sim.failure(Session.create(client, { ttlSeconds }))).toEqual(invalid)
      expect(() => new SessionSource(client, { ttlSeconds })).toThrow(invalid)
      expect(() => new LeaderSelector(client, 's', { ttlSeconds })).toThrow(invalid)
      expect(() => new Queue(client, 'q', { ttlSeconds })).toThrow(invalid)
    },
  )

  test('is not requested after the caller has stopped waiting', async () => {
    const source = new SessionSource(worker.client)
    const signal = AbortSignal.abort()
    expect((await sim.failure(source.get({ signal }))).code).toBe('cancelled')
    await sim.run(1_000)
    expect(source.current).toBeUndefined()
    expect(worker.calls.size).toBe(0)
  })

  test('cannot be resumed after it has expired', async () => {
    // The server does not distinguish expired leases from unknown ones.
    const error = await sim.failure(Session.resume(worker.client, 99n))
    expect(error).toBeInstanceOf(LostError)
    expect(error).toMatchObject({ code: 'lost', reason: 'expired' })
  })

  test('cannot be resumed by a client that is still renewing it', async () => {
    const session = await create()
    const error = await sim.failure(Session.resume(worker.client, session.id))
    expect(error.code).toBe('failed-precondition')
    expect(session.alive).toBe(true)
  })
})

test('a session is lost with the reason store-reset when the store is replaced', async () => {
  const listeners = new Set<() => void>()
  const { kv, lease, clock, random, guarantees } = worker.client
  const client = {
    ...{ kv, lease, clock, random, guarantees, closed: false },
    on: (_name: string, listener: () => void) => listeners.add(listener),
    off: (_name: string, listener: () => void) => listeners.delete(listener),
  } as unknown as Keyspace
  const session = await sim.settle(Session.create(client))
  for (const listener of listeners) listener()
  expect(session.signal.reason).toMatchObject({ code: 'lost', reason: 'store-reset' })
  expect(session.signal.reason.message).toContain('restored from a backup')
  expect(listeners.size).toBe(0)
})
