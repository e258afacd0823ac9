/** Locks that are lost, deleted, released twice, or resumed by another process. */

import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { ConclaveError } from '../../client/index.js'
import { MutexSimulation } from '../../test/support/simulated-cluster/mutex-simulation.js'
import { Mutex, NotHeldError, Semaphore, Session } from '../index.js'

let sim: MutexSimulation

beforeEach(async () => {
  sim = await MutexSimulation.start()
})
afterEach(() => sim.stop())

describe('a lock', () => {
  test('aborts its signal before another client gets the lock', async () => {
    const [a, b] = await sim.createContestants(2)
    const lock = await sim.acquire(a!.mutex)
    const waiting = b!.mutex.acquire()
    await sim.waitForQueueLength(b!.mutex, 2)
    let abortedAtMs = 0
    lock.signal.addEventListener('abort', () => {
      abortedAtMs = sim.now
    })
    sim.cut(a!.worker)
    let grantedAtMs = 0
    void waiting.then(() => {
      grantedAtMs = sim.now
    })
    const next = await sim.settle(waiting)
    expect(abortedAtMs).toBeGreaterThan(0)
    expect(grantedAtMs).toBeGreaterThan(abortedAtMs)
    expect(next.fencingToken).toBeGreaterThan(lock.fencingToken)
    expect(lock.held).toBe(false)
    expect((await sim.failure(lock.release())).name).toBe('LostError')
  })

  test('makes guarded transactions fail if its process was paused for longer than the TTL', async () => {
    const [a, b] = await sim.createContestants(2)
    const lock = await sim.acquire(a!.mutex)
    const guarded = () =>
      a!.worker.client
        .txn()
        .if(...lock.guard())
        .commit()
    expect((await sim.settle(guarded())).succeeded).toBe(true)
    a!.worker.clock.pause()
    const next = await sim.acquire(b!.mutex)
    // No timer has run yet, but the transaction is rejected anyway.
    expect(lock.signal.aborted).toBe(false)
    expect((await sim.settle(guarded())).succeeded).toBe(false)
    expect(lock.held).toBe(false)
    expect(lock.signal.aborted).toBe(true)
    expect(next.held).toBe(true)
  })

  test('aborts its signal within 100 ms after another client has deleted its key', async () => {
    const [a, b] = await sim.createContestants(2)
    const lock = await sim.acquire(a!.mutex)
    await sim.run(1_500)
    await sim.settle(b!.worker.client.kv.delete(lock.key))
    await sim.until('the signal is aborted', () => lock.signal.aborted, 100)
    expect(lock.signal.reason).toMatchObject({ code: 'lost', reason: 'deleted' })
    expect(a!.session.alive).toBe(true)
    expect((await sim.acquire(a!.mutex)).held).toBe(true)
  })

  test('throws on release if its key was deleted within the first second', async () => {
    const [a, b] = await sim.createContestants(2)
    const lock = await sim.acquire(a!.mutex)
    await sim.settle(b!.worker.client.kv.delete(lock.key))
    const error = await sim.failure(lock.release())
    expect(error).toMatchObject({ code: 'lost', reason: 'deleted' })
    const next = await sim.acquire(b!.mutex)
    expect(await sim.keys()).toEqual([next.key])
  })

  test('can be released only once', async () => {
    const { mutex } = await sim.createContestant('a')
    const lock = await sim.acquire(mutex)
    await sim.release(lock)
    const error = await sim.failure(lock.release())
    expect(error).toBeInstanceOf(NotHeldError)
    const next = await sim.acquire(mutex)
    await sim.settle(lock[Symbol.asyncDispose]())
    expect(next.held).toBe(true)
    expect(await sim.keys()).toEqual([next.key])
    expect(lock.signal.aborted).toBe(false)
  })

  test('becomes free one TTL after its holder has crashed', async () => {
    const [a, b] = await sim.createContestants(2)
    await sim.acquire(a!.mutex)
    sim.kill(a!.worker)
    const beganAtMs = sim.now
    await sim.acquire(b!.mutex)
    expect(sim.now - beganAtMs).toBeLessThan(12_000)
  })

  test('can be resumed by another process, together with its session', async () => {
    const { session, mutex } = await sim.createContestant('a')
    const lock = await sim.acquire(mutex)
    session.orphan()
    const next = sim.worker('next')
    const resumed = await sim.settle(Session.resume(next.client, session.id))
    const again = await sim.settle(new Mutex(resumed, 'm').resume())
    expect(again!.fencingToken).toBe(lock.fencingToken)
    expect(again!.held).toBe(true)
    await sim.release(again!)
    expect(await sim.keys()).toEqual([])
    expect(await sim.settle(new Mutex(resumed, 'm').resume())).toBeUndefined()
  })

  test('gets a new token even if an earlier process held it on the same lease', async () => {
    const { session, mutex } = await sim.createContestant('a')
    const lock = await sim.acquire(mutex)
    session.orphan()
    const next = sim.worker('next')
    const resumed = await sim.settle(Session.resume(next.client, session.id))
    const newLock = await sim.acquire(new Mutex(resumed, 'm'))
    expect(newLock.fencingToken).toBeGreaterThan(lock.fencingToken)
  })
})

test('the first argument must be a client, a session source or a session', async () => {
  const words = /must be a client, a SessionSource or a Session, not/
  const wrong = {} as unknown as Session
  expect(() => new Mutex(wrong, 'a')).toThrow(words)
  expect(() => new Semaphore(wrong, 'a', { limit: 1 })).toThrow(words)
  expect(() => new Mutex(undefined as unknown as Session, 'a')).toThrow(words)
  // This object passes for a session, so the name is checked next.
  expect(
    () => new Mutex({ keyUnder() {}, owner: 'a' } as unknown as Session, 5 as unknown as string),
  ).toThrow('A name must be a string, not 5.')
})

test('a deletion is noticed after a compaction, even if the first read is rejected', async () => {
  const [a] = await sim.createContestants(1)
  const { kv } = a!.worker.client
  const lock = await sim.acquire(a!.mutex)
  await sim.settle(kv.delete(lock.key))
  const { revision } = await sim.settle(kv.put('other', '1'))
  await sim.settle(kv.compact(revision))
  const rejection = new ConclaveError('unauthenticated', 'users have changed')
  const read = jest.spyOn(kv, 'getAll').mockRejectedValueOnce(rejection)
  await sim.run(3_000)
  expect(read).toHaveBeenCalledTimes(2)
  expect(lock.signal.reason).toMatchObject({ code: 'lost', reason: 'deleted' })
})
