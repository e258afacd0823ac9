/** Barriers: waiting, releasing, lost responses and crashed holders. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Barrier, LostError, Session } from '../index.js'

let sim: RecipeSimulation

beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

const createWorker = (name: string) => {
  const worker = sim.worker(name)
  return { worker, barrier: new Barrier(worker.client, 'b') }
}
/** Starts waiting, and tracks whether the wait is over. */
const trackWait = (barrier: Barrier) => {
  const tracked = { isOver: false, done: barrier.wait() }
  void tracked.done.then(() => {
    tracked.isOver = true
  })
  return tracked
}
const barrierKeys = async () => (await sim.keys()).filter((key) => key === 'b')

describe('a barrier', () => {
  test('does not block while it is open, and needs only one request', async () => {
    const { worker, barrier } = createWorker('a')
    await sim.settle(barrier.wait())
    expect(worker.calls.get('Range')).toBe(1)
    expect(await sim.settle(barrier.isHeld())).toBe(false)
    expect(await sim.settle(barrier.release())).toBe(false)
  })

  test('blocks all waiters until any client releases it', async () => {
    const [a, b, c] = [createWorker('a'), createWorker('b'), createWorker('c')]
    expect(await sim.settle(a.barrier.hold())).toBe(true)
    expect(await sim.settle(b.barrier.hold())).toBe(false)
    expect(await sim.settle(b.barrier.isHeld())).toBe(true)
    const waits = [trackWait(b.barrier), trackWait(c.barrier)]
    await sim.run(5_000)
    expect(waits.some(({ isOver }) => isOver)).toBe(false)
    expect(await sim.settle(c.barrier.release())).toBe(true)
    await sim.settle(Promise.all(waits.map(({ done }) => done)))
    expect(await barrierKeys()).toEqual([])
  })

  test('releases clients that were waiting when it opened, even if it has been closed again', async () => {
    const [a, b] = [createWorker('a'), createWorker('b')]
    await sim.settle(a.barrier.hold())
    const wait = trackWait(b.barrier)
    await sim.run(500)
    sim.cut(b.worker)
    await sim.settle(a.barrier.release())
    await sim.settle(a.barrier.hold())
    await sim.run(1_000)
    expect(wait.isOver).toBe(false)
    sim.heal()
    await sim.settle(wait.done)
    expect(await sim.settle(a.barrier.isHeld())).toBe(true)
  })

  test('is released by disposing of the object that closed it, but not of another one', async () => {
    const { client } = sim.worker('a')
    const [holder, other] = [new Barrier(client, 'a'), new Barrier(client, 'a')]
    await sim.settle(holder.hold())
    await sim.settle(other.hold())
    await sim.settle(other[Symbol.asyncDispose]())
    expect(await sim.settle(other.isHeld())).toBe(true)
    await sim.settle(holder[Symbol.asyncDispose]())
    expect(await sim.settle(other.isHeld())).toBe(false)
  })

  test('stays closed after a lost connection, a put or a compaction', async () => {
    const [a, b] = [createWorker('a'), createWorker('b')]
    await sim.settle(a.barrier.hold())
    const wait = trackWait(b.barrier)
    await sim.run(500)
    sim.cut(b.worker)
    const { revision } = await sim.settle(a.worker.client.kv.put('b', 'by hand'))
    await sim.settle(a.worker.client.kv.compact(revision))
    await sim.run(2_000)
    sim.heal()
    await sim.run(5_000)
    expect(wait.isOver).toBe(false)
    await sim.settle(a.barrier.release())
    await sim.settle(wait.done)
  })

  test('rejects a wait that times out or is aborted', async () => {
    const { barrier } = createWorker('a')
    await sim.settle(barrier.hold())
    expect(await sim.failure(barrier.wait({ waitMs: 300 }))).toMatchObject({
      code: 'deadline-exceeded',
    })
    const controller = new AbortController()
    const wait = barrier.wait({ signal: controller.signal })
    controller.abort()
    expect(await sim.failure(wait)).toMatchObject({ code: 'cancelled' })
    expect(await sim.failure(barrier.wait({ waitMs: -1 }))).toMatchObject({
      code: 'invalid-argument',
    })
  })

  test.each(['', 'a/'])('rejects the name %j', (name) => {
    const { client } = sim.worker('a')
    expect(() => new Barrier(client, name)).toThrow(
      expect.objectContaining({ code: 'invalid-argument' }),
    )
  })
})

describe('a barrier created with a session', () => {
  test('opens when the session ends', async () => {
    const [a, b] = [sim.worker('a'), createWorker('b')]
    const session = await sim.settle(Session.create(a.client, { ttlSeconds: 5 }))
    await sim.settle(new Barrier(session, 'b').hold())
    const wait = trackWait(b.barrier)
    await sim.run(10_000)
    expect(wait.isOver).toBe(false)
    sim.kill(a)
    await sim.settle(wait.done)
  })

  test('cannot be used after the session is lost', async () => {
    const a = sim.worker('a')
    const session = await sim.settle(Session.create(a.client))
    const barrier = new Barrier(session, 'b')
    await sim.settle(session.close())
    for (const call of [barrier.hold(), barrier.wait(), barrier.release()])
      expect(await sim.failure(call)).toBeInstanceOf(LostError)
  })
})

describe('after a network fault', () => {
  test('the barrier is closed if the response to hold() was lost', async () => {
    const { worker, barrier } = createWorker('a')
    void worker.injectFault('Txn', 'answerLost')
    expect(await sim.settle(barrier.hold())).toBe(true)
    expect(await barrierKeys()).toEqual(['b'])
  })

  test('the barrier stays open if a hold() is applied only after the release', async () => {
    const [a, b] = [createWorker('a'), createWorker('b')]
    const sent = a.worker.injectFault('Txn', 'arrivesLate')
    expect(await sim.settle(a.barrier.hold())).toBe(true)
    await sim.settle(b.barrier.release())
    const arrive = await sent
    await sim.settle(arrive())
    await sim.run(100)
    expect(await barrierKeys()).toEqual([])
  })

  test('the barrier stays closed if a release() is applied only after the next hold()', async () => {
    const [a, b] = [createWorker('a'), createWorker('b')]
    await sim.settle(a.barrier.hold())
    const sent = a.worker.injectFault('Txn', 'arrivesLate')
    expect(await sim.settle(a.barrier.release())).toBe(true)
    await sim.settle(b.barrier.hold())
    const arrive = await sent
    await sim.settle(arrive())
    expect(await barrierKeys()).toEqual(['b'])
  })
})
