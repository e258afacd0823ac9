/** Worker ids: uniqueness, release, loss and quarantine. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { op } from '../../client/index.js'
import {
  RecipeSimulation,
  type Worker,
} from '../../test/support/simulated-cluster/recipe-simulation.js'
import { LostError, NotHeldError, Session, type WorkerIdOptions, WorkerIds } from '../index.js'

let sim: RecipeSimulation

beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

interface Participant {
  readonly worker: Worker
  readonly session: Session
  readonly ids: WorkerIds
}
const createParticipant = async (
  name: string,
  options: WorkerIdOptions = { max: 2 },
): Promise<Participant> => {
  const worker = sim.worker(name)
  const session = await sim.settle(Session.create(worker.client, { ttlSeconds: 4, owner: name }))
  return { worker, session, ids: new WorkerIds(session, 'ids', options) }
}
const countCalls = ({ calls: all }: Worker) => [...all.values()].reduce((sum, n) => sum + n, 0)

describe('an id', () => {
  test('is the lowest free one, and can be reused after its release', async () => {
    const { ids, worker } = await createParticipant('a')
    const first = await sim.settle(ids.acquire())
    const second = await sim.settle(ids.acquire())
    expect([first.id, second.id]).toEqual([0, 1])
    await sim.settle(first.release())
    const before = countCalls(worker)
    const third = await sim.settle(ids.acquire())
    expect(countCalls(worker) - before).toBe(4)
    expect(third.id).toBe(0)
    expect(third.fencingToken).toBeGreaterThan(first.fencingToken)
    expect(await sim.settle(ids.participants())).toMatchObject([
      { id: 0, owner: 'a', fencingToken: third.fencingToken },
      { id: 1, owner: 'a' },
    ])
  })

  test('is unique among many concurrent clients', async () => {
    const all = await Promise.all(
      ['a', 'b', 'c', 'd', 'e'].map((name) => createParticipant(name, { bits: 3 })),
    )
    const held = await sim.settle(Promise.all(all.map(({ ids }) => ids.acquire())))
    expect(held.map(({ id }) => id).sort()).toEqual([0, 1, 2, 3, 4])
  })

  test('goes to waiting clients in order of arrival', async () => {
    const [a, b, c] = [
      await createParticipant('a', { max: 0 }),
      await createParticipant('b', { max: 0 }),
      await createParticipant('c', { max: 0 }),
    ]
    const first = await sim.settle(a.ids.acquire())
    expect(await sim.settle(b.ids.tryAcquire())).toBeUndefined()
    const order: string[] = []
    const waiting = [b, c].map(async ({ ids, session }) => {
      const id = await ids.acquire()
      order.push(session.owner)
      await id.release()
    })
    await sim.run(500)
    await sim.settle(first.release())
    await sim.settle(Promise.all(waiting))
    expect(order).toEqual(['b', 'c'])
  })

  test('guards transactions until it is lost', async () => {
    const { ids, worker } = await createParticipant('a')
    const other = sim.worker('b').client
    const id = await sim.settle(ids.acquire())
    const write = () =>
      sim.settle(
        other
          .txn()
          .if(...id.guard())
          .then(op.put('x', '1'))
          .commit(),
      )
    expect((await write()).succeeded).toBe(true)
    sim.kill(worker)
    await sim.run(10_000)
    expect((await write()).succeeded).toBe(false)
  })
})

describe('a lost id', () => {
  test('aborts its signal if the session is lost, and goes to another client', async () => {
    const [a, b] = [
      await createParticipant('a', { max: 0 }),
      await createParticipant('b', { max: 0 }),
    ]
    const id = await sim.settle(a.ids.acquire())
    const waiting = b.ids.acquire()
    let heldWhenGranted: boolean | undefined
    void waiting.then(() => {
      heldWhenGranted = id.held
    })
    sim.cut(a.worker)
    const next = await sim.settle(waiting)
    expect([next.id, heldWhenGranted]).toEqual([0, false])
    expect(id.signal.reason).toBeInstanceOf(LostError)
    expect(await sim.failure(id.release())).toBeInstanceOf(LostError)
    await sim.settle(id[Symbol.asyncDispose]())
  })

  test('aborts its signal if its key is deleted', async () => {
    const { ids, worker } = await createParticipant('a')
    const id = await sim.settle(ids.acquire())
    await sim.run(2_000)
    await sim.settle(worker.client.kv.delete(id.key))
    await sim.run(100)
    expect(id.signal.reason).toMatchObject({ reason: 'deleted' })
    expect(id.held).toBe(false)
  })
})

describe('quarantine', () => {
  const options = { max: 0, quarantineMs: 20_000 }
  /** Calls `end`, and measures how long it then takes until another client gets the id. */
  const delay = async (end: (a: Participant, release: () => Promise<void>) => Promise<void>) => {
    const [a, b] = [await createParticipant('a', options), await createParticipant('b', options)]
    const id = await sim.settle(a.ids.acquire())
    await sim.run(30_000)
    expect(id.held).toBe(true)
    await end(a, () => id.release())
    const endedAtMs = sim.now
    const next = await sim.settle(b.ids.acquire())
    expect(next.id).toBe(0)
    return { ms: sim.now - endedAtMs, id }
  }

  test('starts when the id is released', async () => {
    const { ms, id } = await delay((_a, release) => sim.settle(release()))
    expect(ms).toBeGreaterThan(20_000)
    expect(ms).toBeLessThan(40_000)
    expect(id.signal.aborted).toBe(false)
    expect(await sim.failure(id.release())).toBeInstanceOf(NotHeldError)
  })

  test('starts when the session expires after a crash', async () => {
    const { ms } = await delay(async (a) => sim.kill(a.worker))
    expect(ms).toBeGreaterThan(24_000)
    expect(ms).toBeLessThan(45_000)
  })

  test('starts when the session is closed', async () => {
    const { ms, id } = await delay((a) => sim.settle(a.session.close()))
    expect(ms).toBeGreaterThan(20_000)
    expect(id.signal.aborted).toBe(true)
  })
})

describe('misuse and failures', () => {
  test('invalid options are rejected', async () => {
    const { session } = await createParticipant('a')
    expect(() => new WorkerIds(session, '')).toThrow(/empty/)
    for (const options of [
      { bits: 0 },
      { bits: 21 },
      { max: -1 },
      { max: 1.5 },
      { quarantineMs: -1 },
    ])
      expect(() => new WorkerIds(session, 'ids', options)).toThrow(/must be/)
  })

  test('releasing an id twice is an error, and does not affect its next holder', async () => {
    const { ids } = await createParticipant('a')
    const id = await sim.settle(ids.acquire())
    await sim.settle(id.release())
    const next = await sim.settle(ids.acquire())
    expect(await sim.failure(id.release())).toBeInstanceOf(NotHeldError)
    expect(next.held).toBe(true)
  })

  test('a call that times out or is aborted leaves no key behind', async () => {
    const [a, b] = [
      await createParticipant('a', { max: 0 }),
      await createParticipant('b', { max: 0 }),
    ]
    const id = await sim.settle(a.ids.acquire())
    expect((await sim.failure(b.ids.acquire({ waitMs: 1_000 }))).code).toBe('busy')
    const controller = new AbortController()
    const waiting = b.ids.acquire({ signal: controller.signal })
    await sim.run(200)
    controller.abort('enough')
    expect(await sim.failure(waiting)).toMatchObject({ code: 'cancelled', cause: 'enough' })
    await sim.run(1_500)
    expect(await sim.keys()).toEqual([id.key])
  })

  test('a request whose response is lost, or that arrives late, uses only one id', async () => {
    const { ids, worker, session } = await createParticipant('a')
    for (const fault of ['answerLost', 'arrivesLate'] as const) {
      // The first request acquires the mutex; the second one creates the id's key.
      const skip = worker.injectFault('Txn', 'held')
      const acquiring = ids.acquire()
      const go = await skip
      const sent = worker.injectFault('Txn', fault)
      await go()
      const id = await sim.settle(acquiring)
      expect(id.id).toBe(0)
      await sim.settle(id.release())
      await sim.settle((await sent)())
      await sim.run(100)
      expect(await sim.settle(ids.participants())).toEqual([])
    }
    await sim.settle(session.close())
    expect(await sim.keys()).toEqual([])
  })
})
