/** Read-write locks: sharing, exclusion, ordering and round trips. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import {
  countCalls,
  type SessionHolder,
  SessionSimulation,
} from '../../test/support/simulated-cluster/session-simulation.js'
import { LostError, NotHeldError, RWLock } from '../index.js'

let sim: SessionSimulation

beforeEach(async () => {
  sim = await SessionSimulation.start()
})
afterEach(() => sim.stop())

/** Starts a process with a lock named `rw`. */
async function start(owner: string): Promise<SessionHolder & { readonly rw: RWLock }> {
  const holder = await sim.createHolder(owner)
  return { ...holder, rw: new RWLock(holder.session, 'rw') }
}

describe('a read-write lock', () => {
  test('is shared by readers, but held exclusively by a writer', async () => {
    const [a, b, c] = [await start('a'), await start('b'), await start('c')]
    const first = await sim.settle(a.rw.read.acquire())
    const second = await sim.settle(b.rw.read.acquire())
    expect(await sim.settle(c.rw.write.tryAcquire())).toBeUndefined()
    const writing = c.rw.write.acquire()
    await sim.waitForQueueLength(c.rw, 3)
    await sim.settle(second.release())
    expect(await sim.isPending(writing)).toBe(true)
    await sim.settle(first.release())
    const writer = await sim.settle(writing)
    expect(await sim.settle(a.rw.read.tryAcquire())).toBeUndefined()
    expect(await sim.settle(a.rw.write.tryAcquire())).toBeUndefined()
    expect(writer.fencingToken).toBeGreaterThan(second.fencingToken)
    await sim.settle(writer.release())
    expect(await sim.keys()).toEqual([])
  })

  test('makes a reader wait for a writer in front of it', async () => {
    const [a, b, c, d] = [await start('a'), await start('b'), await start('c'), await start('d')]
    const reader = await sim.settle(a.rw.read.acquire())
    const writing = b.rw.write.acquire()
    await sim.waitForQueueLength(a.rw, 2)
    expect(await sim.settle(c.rw.read.tryAcquire())).toBeUndefined()
    const readings = [c.rw.read.acquire(), d.rw.read.acquire()]
    await sim.waitForQueueLength(a.rw, 4)
    expect(await sim.settle(a.rw.participants())).toMatchObject([
      { owner: 'a', kind: 'read', state: 'holding', fencingToken: reader.fencingToken },
      { owner: 'b', kind: 'write', state: 'waiting' },
      { owner: 'c', kind: 'read', state: 'waiting' },
      { owner: 'd', kind: 'read', state: 'waiting' },
    ])
    await sim.settle(reader.release())
    const writer = await sim.settle(writing)
    for (const reading of readings) expect(await sim.isPending(reading)).toBe(true)
    await sim.settle(writer.release())
    const both = await sim.settle(Promise.all(readings))
    expect(both.every(({ held }) => held)).toBe(true)
  })

  test('takes one round trip to acquire, to downgrade and to release', async () => {
    const { rw, worker } = await start('a')
    const before = countCalls(worker)
    const writer = await sim.settle(rw.write.acquire())
    expect(countCalls(worker) - before).toBe(1)
    const reader = await sim.settle(writer.downgrade())
    expect(countCalls(worker) - before).toBe(2)
    await sim.settle(reader.release())
    expect(countCalls(worker) - before).toBe(3)
    await sim.settle(rw.read.tryAcquire())
    expect(countCalls(worker) - before).toBe(4)
  })

  test('wakes only contenders that can get the lock, and the writer after them', async () => {
    const [a, b, c, d] = [await start('a'), await start('b'), await start('c'), await start('d')]
    const first = await sim.settle(a.rw.write.acquire())
    const second = b.rw.write.acquire()
    await sim.waitForQueueLength(a.rw, 2)
    const third = c.rw.read.acquire()
    await sim.waitForQueueLength(a.rw, 3)
    const fourth = d.rw.write.acquire()
    await sim.waitForQueueLength(a.rw, 4)
    await sim.run(500)
    const events = () => [b, c, d].map(({ worker }) => worker.events.count)
    await sim.settle(first.release())
    const writer = await sim.settle(second)
    expect(events()).toEqual([1, 0, 0])
    await sim.settle(writer.release())
    const reader = await sim.settle(third)
    await sim.run(100)
    expect(events()).toEqual([1, 1, 1])
    await sim.settle(reader.release())
    await sim.settle(fourth)
    expect(events()).toEqual([1, 1, 2])
  })

  test('is granted to a reader when the writer in front of it gives up', async () => {
    const [a, b, c] = [await start('a'), await start('b'), await start('c')]
    await sim.settle(a.rw.read.acquire())
    const giveUp = new AbortController()
    const writing = b.rw.write.acquire({ signal: giveUp.signal })
    await sim.waitForQueueLength(a.rw, 2)
    const reading = c.rw.read.acquire()
    await sim.waitForQueueLength(a.rw, 3)
    giveUp.abort()
    expect((await sim.failure(writing)).code).toBe('cancelled')
    expect((await sim.settle(reading)).held).toBe(true)
  })

  test.each(['', '/', 'a/'])("rejects the name '%s'", async (name) => {
    const { session } = await start('a')
    expect(() => new RWLock(session, name)).toThrow(
      expect.objectContaining({ code: 'invalid-argument' }),
    )
    expect(() => new RWLock(session, 'rw', { owner: '' })).toThrow(
      expect.objectContaining({ code: 'invalid-argument' }),
    )
  })
})

describe('callers on one session', () => {
  test('share the lock or exclude each other like callers in different processes', async () => {
    const { session, rw } = await start('a')
    const other = new RWLock(session, 'rw')
    const readers = await sim.settle(
      Promise.all([rw.read.acquire(), rw.read.acquire(), other.read.acquire()]),
    )
    expect(new Set(readers.map(({ fencingToken }) => fencingToken)).size).toBe(3)
    const writing = other.write.acquire()
    await sim.waitForQueueLength(rw, 4)
    const late = rw.read.acquire()
    await sim.waitForQueueLength(rw, 5)
    for (const reader of readers) {
      expect(await sim.isPending(writing)).toBe(true)
      await sim.settle(reader.release())
    }
    const writer = await sim.settle(writing)
    expect(await sim.isPending(late)).toBe(true)
    const second = rw.write.acquire()
    await sim.waitForQueueLength(rw, 3)
    await sim.settle(writer.release())
    await sim.settle((await sim.settle(late)).release())
    await sim.settle((await sim.settle(second)).release())
    expect(await sim.keys()).toEqual([])
  })

  test('have separate keys: the first has the lease id, the second also a number', async () => {
    const { session, rw } = await start('a')
    const [first, second] = await sim.settle(Promise.all([rw.read.acquire(), rw.read.acquire()]))
    const key = `rw/read/${session.id.toString(16)}`
    expect([first!.key, second!.key]).toEqual([key, `${key}-1`])
    await sim.settle(first!.release())
    expect((await sim.settle(rw.read.acquire())).key).toBe(key)
  })
})

describe('a downgrade', () => {
  test('admits waiting readers but no other writer, and keeps the token', async () => {
    const [a, b, c, d] = [await start('a'), await start('b'), await start('c'), await start('d')]
    const writer = await sim.settle(a.rw.write.acquire())
    const reading = b.rw.read.acquire()
    await sim.waitForQueueLength(a.rw, 2)
    const writing = c.rw.write.acquire()
    await sim.waitForQueueLength(a.rw, 3)
    const reader = await sim.settle(writer.downgrade())
    expect(reader.fencingToken).toBe(writer.fencingToken)
    expect(writer.released).toBe(true)
    expect(await sim.failure(writer.downgrade())).toBeInstanceOf(NotHeldError)
    const beside = await sim.settle(reading)
    expect(await sim.isPending(writing)).toBe(true)
    // The waiting writer blocks later readers.
    expect(await sim.settle(d.rw.read.tryAcquire())).toBeUndefined()
    await sim.settle(beside.release())
    expect(await sim.isPending(writing)).toBe(true)
    expect(reader.held).toBe(true)
    await sim.settle(reader.release())
    expect((await sim.settle(writing)).held).toBe(true)
  })

  test('admits new readers at once if no writer is waiting', async () => {
    const [a, b] = [await start('a'), await start('b')]
    const writer = await sim.settle(a.rw.write.acquire())
    const reader = await sim.settle(writer.downgrade())
    expect((await sim.settle(b.rw.read.tryAcquire()))!.held).toBe(true)
    expect((await sim.settle(b.rw.participants())).map(({ kind }) => kind)).toEqual([
      'read',
      'read',
    ])
    expect(reader.held).toBe(true)
  })

  test('is applied only once if the response is lost', async () => {
    const { rw, worker } = await start('a')
    const writer = await sim.settle(rw.write.acquire())
    void worker.injectFault('Txn', 'answerLost')
    const reader = await sim.settle(writer.downgrade())
    expect((await sim.settle(worker.client.kv.get(reader.key)))!.version).toBe(2)
    await sim.settle(reader.release())
    expect(await sim.keys()).toEqual([])
  })

  test('throws a LostError if the key has been deleted', async () => {
    const [a, b] = [await start('a'), await start('b')]
    const writer = await sim.settle(a.rw.write.acquire())
    await sim.settle(b.worker.client.kv.delete(writer.key))
    expect(await sim.failure(writer.downgrade())).toMatchObject({ reason: 'deleted' })
    expect(writer.signal.aborted).toBe(true)
  })
})

describe('an upgrade', () => {
  test('is possible once the read lock has been released', async () => {
    const { rw } = await start('a')
    const written = rw.read.using(async (lock) => {
      await lock.release()
      return rw.write.using(({ fencingToken }) => fencingToken)
    })
    expect(await sim.settle(written)).toBeGreaterThan(0)
  })
})

describe('lost and resumed locks', () => {
  test('a lost session aborts the signal of its lock before another client gets the lock', async () => {
    const [a, b, c] = [await start('a'), await start('b'), await start('c')]
    const reader = await sim.settle(a.rw.read.acquire())
    const writing = b.rw.write.acquire()
    await sim.waitForQueueLength(c.rw, 2)
    sim.cut(a.worker)
    let abortedAtMs = 0
    reader.signal.addEventListener('abort', () => {
      abortedAtMs = sim.now
    })
    const writer = await sim.settle(writing)
    expect(abortedAtMs).toBeGreaterThan(0)
    expect(abortedAtMs).toBeLessThan(sim.now)
    expect(reader.held).toBe(false)
    expect(await sim.failure(reader.release())).toBeInstanceOf(LostError)
    expect(writer.held).toBe(true)
  })

  test.each(['read', 'write'] as const)(
    'a request for a %s lock fails if its key is deleted while it waits',
    async (kind) => {
      const [a, b] = [await start('a'), await start('b')]
      const writer = await sim.settle(a.rw.write.acquire())
      const waiting = b.rw[kind].acquire()
      await sim.waitForQueueLength(a.rw, 2)
      const [, { key } = { key: '' }] = await sim.settle(a.rw.participants())
      await sim.settle(a.worker.client.kv.delete(key))
      await sim.settle(writer.release())
      expect(await sim.failure(waiting)).toMatchObject({ code: 'lost', reason: 'deleted' })
    },
  )

  test('a resumed session gets back the locks that it held, but not its waiting requests', async () => {
    const [a, b] = [await start('a'), await start('b')]
    const readers = await sim.settle(Promise.all([a.rw.read.acquire(), a.rw.read.acquire()]))
    a.rw.write.acquire().catch(() => {})
    await sim.waitForQueueLength(b.rw, 3)
    const { session } = await sim.resumeHolder(a)
    const rw = new RWLock(session, 'rw')
    const again = [await sim.settle(rw.read.resume()), await sim.settle(rw.read.resume())]
    expect(again.map((lock) => lock!.fencingToken)).toEqual(
      readers.map(({ fencingToken }) => fencingToken),
    )
    expect(await sim.settle(rw.read.resume())).toBeUndefined()
    expect(await sim.settle(rw.write.resume())).toBeUndefined()
    for (const lock of again) await sim.settle(lock!.release())
    expect(await sim.keys()).toEqual([])
  })

  test('a downgraded write lock is resumed as a read lock', async () => {
    const a = await start('a')
    const writer = await sim.settle(a.rw.write.acquire())
    await sim.settle(writer.downgrade())
    const { session } = await sim.resumeHolder(a)
    const rw = new RWLock(session, 'rw')
    expect(await sim.settle(rw.write.resume())).toBeUndefined()
    expect((await sim.settle(rw.read.resume()))!.fencingToken).toBe(writer.fencingToken)
  })
})
