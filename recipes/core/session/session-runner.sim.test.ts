/** Recipes that are created with a client or a session source can still be used after an outage. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { ConclaveError } from '../../../client/index.js'
import { SessionSimulation } from '../../../test/support/simulated-cluster/session-simulation.js'
import {
  Barrier,
  DoubleBarrier,
  Election,
  lock,
  MultiLock,
  Mutex,
  RWLock,
  Semaphore,
  SessionSource,
  WorkerIds,
} from '../../index.js'

let sim: SessionSimulation

beforeEach(async () => {
  sim = await SessionSimulation.start()
})
afterEach(() => sim.stop())

/** Stops the only member for this long. The member keeps its data. */
async function outage(ms: number): Promise<void> {
  const [machine] = sim.members.machines
  await sim.members.kill(machine!)
  await sim.run(ms)
  await sim.members.boot(machine!)
}

describe('after an outage longer than the TTL, the same object works again:', () => {
  const acquired: Readonly<
    Record<string, (base: SessionSource) => () => Promise<{ release(): Promise<unknown> }>>
  > = {
    Mutex: (base) => {
      const mutex = new Mutex(base, 'm')
      return () => mutex.acquire()
    },
    MultiLock: (base) => {
      const locks = new MultiLock(base, ['a', 'b'])
      return () => locks.acquire()
    },
    'RWLock.read': (base) => {
      const rwlock = new RWLock(base, 'rw')
      return () => rwlock.read.acquire()
    },
    'RWLock.write': (base) => {
      const rwlock = new RWLock(base, 'rw')
      return () => rwlock.write.acquire()
    },
    Semaphore: (base) => {
      const semaphore = new Semaphore(base, 's', { limit: 1 })
      return () => semaphore.acquire()
    },
    Election: (base) => {
      const election = new Election(base, 'e')
      return async () => {
        const leadership = await election.campaign('a')
        return { signal: leadership.signal, release: () => leadership.resign() }
      }
    },
    WorkerIds: (base) => {
      const ids = new WorkerIds(base, 'w', { max: 0 })
      return () => ids.acquire()
    },
    DoubleBarrier: (base) => {
      const barrier = new DoubleBarrier(base, 'd', 1)
      return async () => {
        await barrier.enter()
        return { release: () => barrier.leave() }
      }
    },
    Barrier: (base) => {
      const barrier = new Barrier(base, 'b')
      return async () => {
        await barrier.hold()
        return { release: () => barrier.release() }
      }
    },
  }

  test.each(Object.entries(acquired))('%s', async (_name, createAcquire) => {
    const { client } = sim.worker('a')
    const acquire = createAcquire(new SessionSource(client))
    await sim.settle(acquire())
    await outage(30_000)
    const backAtMs = sim.now
    const again = await sim.settle(acquire())
    // The restart has renewed the old lease, but its key does not block the new session for a whole
    // TTL.
    expect(sim.now - backAtMs).toBeLessThan(7_000)
    await sim.settle(again.release())
  })
})

test('after a long outage, a mutex created with a client can be acquired again', async () => {
  const { client } = sim.worker('a')
  const mutex = new Mutex(client, 'm')
  const first = await sim.settle(mutex.acquire())
  await outage(30_000)
  expect(first.signal.reason).toMatchObject({ code: 'lost', reason: 'expired' })
  const second = await sim.settle(mutex.acquire())
  expect(second.held).toBe(true)
  expect(second.fencingToken).toBeGreaterThan(first.fencingToken)
  expect(second.owner).toBe(first.owner)
  await sim.settle(second.release())
})

test('a caller that waits during an outage gets the lock afterwards', async () => {
  const holder = await sim.createHolder('holder')
  const held = await sim.settle(new Mutex(holder.session, 'm').acquire())
  const { client } = sim.worker('a')
  const mutex = new Mutex(client, 'm')
  const waiting = mutex.acquire()
  await sim.waitForQueueLength(mutex, 2)
  await outage(30_000)
  expect(held.signal.aborted).toBe(true)
  expect((await sim.settle(waiting)).held).toBe(true)
})

test('all recipes created with a client share a lease', async () => {
  const { client } = sim.worker('a')
  await sim.settle(lock(client, 'a'))
  const held = await sim.settle(lock(client, 'b'))
  const [a, b] = await Promise.all(
    ['a', 'b'].map((name) => sim.settle(new Mutex(client, name).participants())),
  )
  expect(a![0]!.leaseId).toBe(b![0]!.leaseId)
  expect(held.held).toBe(true)
})

test('a timeout during an outage has the reason for the outage as its cause', async () => {
  const worker = sim.worker('a')
  sim.cut(worker)
  const error = await sim.failure(lock(worker.client, 'm', { waitMs: 20_000 }))
  expect(error).toBeInstanceOf(ConclaveError)
  expect(error.code).toBe('unavailable')
  expect(error.cause).toMatchObject({
    code: 'unavailable',
    cause: { code: expect.stringMatching(/unavailable|outcome-unknown/) },
  })
})

test('the error of an expired session says why the lease expired', async () => {
  const { worker, session } = await sim.createHolder('a')
  sim.cut(worker)
  await sim.until('the session is lost', () => session.signal.aborted)
  expect(session.signal.reason.cause).toMatchObject({ code: 'lease-expired' })
})

test('a recipe created with a client has a session after the first call', async () => {
  const { client } = sim.worker('a')
  const mutex = new Mutex(client, 'm')
  expect(() => mutex.session).toThrow('There is no session yet')
  await sim.settle(mutex.acquire())
  expect(mutex.session.alive).toBe(true)
})

test('the shared session is closed when it is idle, and replaced when it is needed', async () => {
  const { client } = sim.worker('a')
  const mutex = new Mutex(client, 'm')
  const held = await sim.settle(mutex.acquire())
  await sim.run(10 * 60_000)
  expect(held.held).toBe(true)
  await sim.settle(held.release())
  await sim.run(2 * 60_000)
  const other = sim.worker('b').client
  expect(await sim.settle(other.lease.list())).toEqual([])
  expect((await sim.settle(mutex.acquire())).held).toBe(true)
})
