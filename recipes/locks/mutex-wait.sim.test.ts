/** Calls to `Mutex.acquire` that time out, are aborted, or lose their key or session. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { MutexSimulation } from '../../test/support/simulated-cluster/mutex-simulation.js'
import { LostError } from '../index.js'

let sim: MutexSimulation

beforeEach(async () => {
  sim = await MutexSimulation.start()
})
afterEach(() => sim.stop())

describe('a call to acquire', () => {
  test('fails after its timeout, and leaves no key', async () => {
    const [a, b] = await sim.createContestants(2)
    const lock = await sim.acquire(a!.mutex)
    const beganAtMs = sim.now
    const error = await sim.failure(b!.mutex.acquire({ waitMs: 3_000 }))
    expect(error.code).toBe('busy')
    expect(sim.now - beganAtMs).toBeLessThan(3_100)
    expect(await sim.keys()).toEqual([lock.key])
  })

  test('fails if its signal is aborted, and leaves no key', async () => {
    const [a, b] = await sim.createContestants(2)
    const lock = await sim.acquire(a!.mutex)
    const controller = new AbortController()
    const waiting = b!.mutex.acquire({ signal: controller.signal })
    await sim.waitForQueueLength(a!.mutex, 2)
    controller.abort('no more')
    const error = await sim.failure(waiting)
    const message = "The wait for the lock 'm' was aborted."
    expect(error).toMatchObject({ code: 'cancelled', cause: 'no more', message })
    expect(await sim.keys()).toEqual([lock.key])
    const aborted = b!.mutex.acquire({ signal: controller.signal })
    expect((await sim.failure(aborted)).code).toBe('cancelled')
    expect(await sim.keys()).toEqual([lock.key])
  })

  test('leaves no key if it is aborted while the key is being created', async () => {
    const { mutex, worker } = await sim.createContestant('a')
    const sent = worker.injectFault('Txn', 'held')
    const controller = new AbortController()
    const waiting = mutex.acquire({ signal: controller.signal })
    const deliver = await sim.settle(sent)
    controller.abort()
    expect((await sim.failure(waiting)).code).toBe('cancelled')
    await deliver()
    await sim.run(100)
    expect(await sim.keys()).toEqual([])
    expect((await sim.acquire(mutex)).held).toBe(true)
  })

  test('fails with a LostError if the session is lost', async () => {
    const [a, b] = await sim.createContestants(2)
    await sim.acquire(a!.mutex)
    const waiting = b!.mutex.acquire()
    await sim.waitForQueueLength(a!.mutex, 2)
    sim.cut(b!.worker)
    const error = await sim.failure(waiting)
    expect(error).toBeInstanceOf(LostError)
    expect(error.reason).toBe('expired')
  })

  test('fails with a LostError if its key is deleted', async () => {
    const [a, b] = await sim.createContestants(2)
    const first = await sim.acquire(a!.mutex)
    const waiting = b!.mutex.acquire()
    await sim.waitForQueueLength(a!.mutex, 2)
    const keys = await sim.settle(b!.mutex.participants())
    await sim.settle(a!.worker.client.kv.delete(keys[1]!.key))
    await sim.release(first)
    const error = await sim.failure(waiting)
    expect(error).toMatchObject({ code: 'lost', reason: 'deleted' })
  })

  test('gets the lock even if the revision of the release has been compacted', async () => {
    const [a, b] = await sim.createContestants(2)
    const first = await sim.acquire(a!.mutex)
    const waiting = b!.mutex.acquire()
    await sim.waitForQueueLength(a!.mutex, 2)
    await sim.run(100)
    sim.cut(b!.worker)
    await sim.release(first)
    const { revision } = await sim.settle(a!.worker.client.kv.put('other', '1'))
    await sim.settle(a!.worker.client.kv.compact(revision))
    sim.heal()
    expect((await sim.settle(waiting)).held).toBe(true)
  })
})
