/** Mutexes: ordering, fencing tokens, round trips, and several callers on one session. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { MutexSimulation } from '../../test/support/simulated-cluster/mutex-simulation.js'
import { countCalls } from '../../test/support/simulated-cluster/session-simulation.js'
import { type Lock, LostError, Mutex, NotHeldError } from '../index.js'

let sim: MutexSimulation

beforeEach(async () => {
  sim = await MutexSimulation.start()
})
afterEach(() => sim.stop())

describe('a mutex', () => {
  test('is granted in request order, with increasing fencing tokens', async () => {
    const all = await sim.createContestants(4)
    const first = await sim.acquire(all[0]!.mutex)
    const granted: string[] = []
    const tokens = [first.fencingToken]
    const waits = []
    for (const { mutex } of all.slice(1)) {
      const waiting = mutex.acquire().then((lock) => {
        granted.push(lock.owner)
        tokens.push(lock.fencingToken)
        return lock
      })
      waits.push(waiting)
      await sim.waitForQueueLength(mutex, waits.length + 1)
    }
    const participants = await sim.settle(all[0]!.mutex.participants())
    expect(participants.map(({ owner, state }) => [owner, state])).toEqual([
      ['w0', 'holding'],
      ['w1', 'waiting'],
      ['w2', 'waiting'],
      ['w3', 'waiting'],
    ])
    await sim.release(first)
    for (const waiting of waits) await sim.release(await sim.settle(waiting))
    expect(granted).toEqual(['w1', 'w2', 'w3'])
    expect(tokens).toEqual([...tokens].sort((a, b) => a - b))
    expect(new Set(tokens).size).toBe(4)
    expect(await sim.keys()).toEqual([])
  })

  test("uses etcd's key format: the name and the lease id in hex", async () => {
    const { mutex, session } = await sim.createContestant('a')
    const lock = await sim.acquire(mutex)
    expect(lock.key).toBe(`m/${session.id.toString(16)}`)
    expect(await sim.keys()).toEqual([lock.key])
  })

  test('takes one round trip to acquire and one to release', async () => {
    const { mutex, worker } = await sim.createContestant('a')
    const before = countCalls(worker)
    const lock = await sim.acquire(mutex)
    expect(countCalls(worker) - before).toBe(1)
    await sim.release(lock)
    expect(countCalls(worker) - before).toBe(2)
  })

  test('wakes the next two waiters per release', async () => {
    const all = await sim.createContestants(5)
    const first = await sim.acquire(all[0]!.mutex)
    const waits: Promise<Lock>[] = []
    for (const { mutex } of all.slice(1)) {
      waits.push(mutex.acquire())
      await sim.waitForQueueLength(mutex, waits.length + 1)
    }
    await sim.run(500)
    const events = () => all.slice(1).map(({ worker }) => worker.events.count)
    const transactions = () => all.slice(1).map(({ worker }) => worker.calls.get('Txn'))
    expect(events()).toEqual([0, 0, 0, 0])
    await sim.release(first)
    const second = await sim.settle(waits[0]!)
    await sim.run(100)
    expect(events()).toEqual([1, 1, 0, 0])
    expect(transactions()).toEqual([1, 2, 1, 1])
    await sim.release(second)
    const third = await sim.settle(waits[1]!)
    expect(events()).toEqual([1, 2, 1, 0])
    await sim.release(third)
    await sim.release(await sim.settle(waits[2]!))
    await sim.release(await sim.settle(waits[3]!))
    expect(Math.max(...events())).toBe(2)
  })

  test('is granted to the next waiter if the one in front of it has given up', async () => {
    const [a, b, c] = await sim.createContestants(3)
    const first = await sim.acquire(a!.mutex)
    const giveUp = new AbortController()
    const second = b!.mutex.acquire({ signal: giveUp.signal })
    await sim.waitForQueueLength(a!.mutex, 2)
    const third = c!.mutex.acquire()
    await sim.waitForQueueLength(a!.mutex, 3)
    giveUp.abort()
    expect((await sim.failure(second)).code).toBe('cancelled')
    await sim.waitForQueueLength(a!.mutex, 2)
    await sim.run(1_000)
    await sim.release(first)
    expect((await sim.settle(third)).held).toBe(true)
  })

  test('takes one round trip and leaves no key if tryAcquire finds it held', async () => {
    const [a, b] = await sim.createContestants(2)
    const lock = await sim.acquire(a!.mutex)
    const before = countCalls(b!.worker)
    expect(await sim.settle(b!.mutex.tryAcquire())).toBeUndefined()
    expect(countCalls(b!.worker) - before).toBe(1)
    expect(await sim.keys()).toEqual([lock.key])
    await sim.release(lock)
    const tried = await sim.settle(b!.mutex.tryAcquire())
    expect(tried!.fencingToken).toBeGreaterThan(lock.fencingToken)
  })

  test.each(['', '/', 'a/'])("rejects the name '%s'", async (name) => {
    const { session } = await sim.createContestant('a')
    expect(() => new Mutex(session, name)).toThrow(
      expect.objectContaining({ code: 'invalid-argument' }),
    )
  })
})

describe('callers on one session', () => {
  test('get the lock one at a time, in request order', async () => {
    const { session, mutex } = await sim.createContestant('a')
    const first = await sim.acquire(mutex)
    const other = new Mutex(session, 'm')
    const order: string[] = []
    const second = other.acquire().then((lock) => {
      order.push('second')
      return lock
    })
    const third = mutex.acquire().then((lock) => {
      order.push('third')
      return lock
    })
    expect(await sim.settle(other.tryAcquire())).toBeUndefined()
    await sim.run(5_000)
    expect(order).toEqual([])
    await sim.release(first)
    const token = (await sim.settle(second)).fencingToken
    expect(token).toBeGreaterThan(first.fencingToken)
    expect(order).toEqual(['second'])
    await sim.release(await second)
    await sim.settle(third)
    expect(order).toEqual(['second', 'third'])
  })

  test('are skipped once their wait has timed out', async () => {
    const { mutex } = await sim.createContestant('a')
    const first = await sim.acquire(mutex)
    const impatient = mutex.acquire({ waitMs: 300 })
    const patient = mutex.acquire()
    expect((await sim.failure(impatient)).code).toBe('busy')
    await sim.release(first)
    expect((await sim.settle(patient)).held).toBe(true)
  })

  test('share a reentrant lock if they have the same owner', async () => {
    const { session } = await sim.createContestant('a')
    const reentrant = () => new Mutex(session, 'm', { reentrant: true })
    const [outer, alongside] = await sim.settle(
      Promise.all([reentrant().acquire(), reentrant().acquire()]),
    )
    const inner = await sim.acquire(reentrant())
    const other = new Mutex(session, 'm', { reentrant: true, owner: 'another' })
    expect(await sim.settle(other.tryAcquire())).toBeUndefined()
    expect(new Set([outer, alongside, inner].map((lock) => lock!.fencingToken)).size).toBe(1)
    await sim.release(outer!)
    expect(await sim.failure(outer!.release())).toBeInstanceOf(NotHeldError)
    await sim.release(alongside!)
    expect(inner.held).toBe(true)
    expect(await sim.keys()).toHaveLength(1)
    await sim.release(inner)
    expect(await sim.keys()).toEqual([])
    expect(await sim.failure(inner.release())).toBeInstanceOf(NotHeldError)
  })
})

describe('using', () => {
  test("returns the callback's result and releases the lock", async () => {
    const { mutex } = await sim.createContestant('a')
    const result = await sim.settle(mutex.using((lock) => lock.fencingToken))
    expect(result).toBeGreaterThan(0)
    expect(await sim.keys()).toEqual([])
  })

  test('releases the lock after an error, and throws the error', async () => {
    const { mutex } = await sim.createContestant('a')
    const failing = mutex.using(() => {
      throw new RangeError('mine')
    })
    expect(await sim.failure(failing)).toBeInstanceOf(RangeError)
    expect(await sim.keys()).toEqual([])
  })

  test('accepts a callback that releases the lock itself', async () => {
    const { mutex } = await sim.createContestant('a')
    const done = mutex.using(async (lock) => {
      await lock.release()
      return 'done'
    })
    expect(await sim.settle(done)).toBe('done')
  })

  test('throws a LostError if the lock was lost, whatever the callback returns', async () => {
    const { mutex, worker, session } = await sim.createContestant('a')
    const loses = () =>
      mutex.using(async () => {
        sim.cut(worker)
        await new Promise((resolve) => session.signal.addEventListener('abort', resolve))
        return 'done'
      })
    expect(await sim.failure(loses())).toBeInstanceOf(LostError)
  })

  test('waits for a callback that ignores the signal, then throws the LostError', async () => {
    const [a, b] = await sim.createContestants(2)
    let end = () => {}
    const ended = new Promise<void>((resolve) => {
      end = resolve
    })
    const ignoring = a!.mutex.using(() => ended)
    await sim.waitForQueueLength(b!.mutex, 1)
    sim.cut(a!.worker)
    // Another client gets the lock while the callback is running. Only fencing tokens protect the
    // resource.
    const next = await sim.acquire(b!.mutex)
    expect(next.held).toBe(true)
    expect(await sim.isPending(ignoring)).toBe(true)
    end()
    expect(await sim.failure(ignoring)).toBeInstanceOf(LostError)
  })

  test('holds the lock until the callback returns or the session is lost', async () => {
    const [a, b] = await sim.createContestants(2)
    let signal: AbortSignal | undefined
    const endless = a!.mutex.using((lock) => {
      signal = lock.signal
      return new Promise<never>(() => {})
    })
    await sim.waitForQueueLength(b!.mutex, 1)
    const next = b!.mutex.acquire()
    expect(await sim.isPending(next, 60_000)).toBe(true)
    await sim.settle(a!.session.close())
    expect(signal!.reason).toMatchObject({ reason: 'closed' })
    expect((await sim.settle(next)).held).toBe(true)
    expect(await sim.isPending(endless)).toBe(true)
  })
})

test('a second release of a handle does not affect the next holder', async () => {
  const [a, b] = await sim.createContestants(2)
  const lock = await sim.acquire(a!.mutex)
  await sim.release(lock)
  const next = await sim.acquire(b!.mutex)
  expect(await sim.failure(lock.release())).toBeInstanceOf(NotHeldError)
  expect(next.held).toBe(true)
  const guarded = a!.worker.client.txn().if(...lock.guard())
  expect((await sim.settle(guarded.commit())).succeeded).toBe(false)
})
