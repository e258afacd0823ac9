/** Double barriers: entering, leaving, and failures of participants. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { TxnRequest } from '../../client/wire/generated/rpc.js'
import {
  RecipeSimulation,
  type Worker,
} from '../../test/support/simulated-cluster/recipe-simulation.js'
import { BarrierFullError, DoubleBarrier, LostError, NotHeldError, Session } from '../index.js'

let sim: RecipeSimulation

beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

interface Participant {
  readonly worker: Worker
  readonly session: Session
  readonly barrier: DoubleBarrier
}
const createParticipant = async (owner: string, count = 2): Promise<Participant> => {
  const worker = sim.worker(owner)
  const session = await sim.settle(Session.create(worker.client, { owner, ttlSeconds: 5 }))
  return { worker, session, barrier: new DoubleBarrier(session, 'd', count) }
}
const createParticipants = async (number: number, count = number) => {
  const participants = []
  for (let i = 0; i < number; i++) participants.push(await createParticipant(`w${i}`, count))
  return participants
}
/** A promise, and whether it has settled. */
const track = <T>(done: Promise<T>) => {
  const state = { over: false, done }
  const over = () => {
    state.over = true
  }
  done.then(over, over)
  return state
}
const enterAll = (participants: readonly Participant[]) =>
  sim.settle(Promise.all(participants.map(({ barrier }) => barrier.enter())))
/** Starts to enter, and returns once the participant is queued. */
const startEntering = async (participant: Participant, options = {}) => {
  const entering = track(participant.barrier.enter(options))
  for (let i = 0; i < 100; i++) {
    const all = await sim.settle(participant.barrier.participants())
    if (all.some(({ leaseId }) => leaseId === participant.session.id)) return entering
    await sim.run(10)
  }
  throw new Error('the participant was not queued within 1 s')
}

describe('entering', () => {
  test('waits for the last participant, and returns the same round to all', async () => {
    const [a, b, c] = await createParticipants(3)
    const first = await startEntering(a!)
    const second = await startEntering(b!)
    await sim.run(20_000)
    expect(first.over || second.over).toBe(false)
    expect(a!.barrier.round).toBeUndefined()
    const third = c!.barrier.enter()
    const rounds = await sim.settle(Promise.all([first.done, second.done, third]))
    expect(new Set(rounds).size).toBe(1)
    expect(a!.barrier.round).toBe(rounds[0])
    const all = await sim.settle(a!.barrier.participants())
    expect(all.map(({ state, owner }) => [state, owner])).toEqual([
      ['inside', 'w0'],
      ['inside', 'w1'],
      ['inside', 'w2'],
    ])
  })

  test('takes as many round trips as documented', async () => {
    const [a, b] = await createParticipants(2)
    const first = a!.barrier.enter()
    await sim.run(500)
    expect(a!.worker.calls.get('Txn')).toBe(1)
    await sim.settle(b!.barrier.enter())
    expect(b!.worker.calls.get('Txn')).toBe(2)
    await sim.settle(first)
    expect(a!.worker.calls.get('Txn')).toBe(2)
    expect(a!.worker.events.count).toBe(1)
  })

  test('rejects a participant if the barrier is full, and leaves no key behind', async () => {
    const [a, b, c] = await createParticipants(3, 2)
    await enterAll([a!, b!])
    expect(await sim.failure(c!.barrier.enter())).toBeInstanceOf(BarrierFullError)
    expect(await sim.settle(c!.barrier.participants())).toHaveLength(2)
    const leaving = [a!.barrier.leave(), b!.barrier.leave()]
    await sim.settle(Promise.all(leaving))
    const again = await startEntering(c!)
    await sim.settle(a!.barrier.enter())
    await sim.settle(again.done)
  })

  test('admits only the required number of participants if more arrive at once', async () => {
    const participants = await createParticipants(6, 4)
    const results = await sim.settle(
      Promise.allSettled(participants.map(({ barrier }) => barrier.enter())),
    )
    const rounds = results.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []))
    const errors = results.flatMap((one) => (one.status === 'rejected' ? [one.reason] : []))
    expect(rounds).toHaveLength(4)
    expect(new Set(rounds).size).toBe(1)
    for (const error of errors) expect(error).toBeInstanceOf(BarrierFullError)
  })

  test('stops after a timeout or an abort, and frees the place', async () => {
    const [a, b, c] = await createParticipants(3, 2)
    expect(await sim.failure(a!.barrier.enter({ waitMs: 300 }))).toMatchObject({
      code: 'deadline-exceeded',
    })
    const controller = new AbortController()
    const aborted = await startEntering(b!, { signal: controller.signal })
    controller.abort()
    expect(await sim.failure(aborted.done)).toMatchObject({ code: 'cancelled' })
    const waiting = await startEntering(c!)
    await sim.run(1_000)
    expect(waiting.over).toBe(false)
    await sim.settle(a!.barrier.enter())
    await sim.settle(waiting.done)
  })

  test('either succeeds or fails for all if one participant aborts while the round starts', async () => {
    const [a, b] = await createParticipants(2)
    const controller = new AbortController()
    const first = await startEntering(a!, { signal: controller.signal })
    // The last participant has joined, and its request to start the round is in flight.
    void b!.worker.injectFault('Txn', 'answerLost')
    const opening = b!.barrier.enter({ waitMs: 3_000 })
    await sim.run(20)
    controller.abort()
    const [one, two] = await sim.settle(Promise.allSettled([first.done, opening]))
    expect(one!.status).toBe(two!.status)
  })

  test('does not start a round with a participant whose wait is aborted at the same time', async () => {
    const [a, b, c] = await createParticipants(3, 2)
    const controller = new AbortController()
    const first = await startEntering(a!, { signal: controller.signal })
    const join = b!.worker.injectFault('Txn', 'held')
    const second = track(b!.barrier.enter())
    await (await join)()
    const opening = b!.worker.injectFault('Txn', 'held')
    await sim.run(500)
    const letOpen = await opening
    controller.abort()
    expect(await sim.failure(first.done)).toMatchObject({ code: 'cancelled' })
    await letOpen()
    await sim.run(2_000)
    expect(second.over).toBe(false)
    await enterAll([c!])
    await sim.settle(second.done)
  })

  test('continues without a participant that died before the round started', async () => {
    const [a, b, c] = await createParticipants(3, 2)
    await startEntering(a!)
    sim.kill(a!.worker)
    await sim.run(10_000)
    const second = await startEntering(b!)
    await sim.run(1_000)
    expect(second.over).toBe(false)
    await enterAll([c!])
    await sim.settle(second.done)
  })

  test('fails when the session is lost or the key is deleted', async () => {
    const [a, b] = await createParticipants(2, 3)
    const first = await startEntering(a!)
    const second = await startEntering(b!)
    const [participant] = await sim.settle(b!.barrier.participants())
    await sim.settle(b!.worker.client.kv.delete(participant!.key))
    expect(await sim.failure(first.done)).toMatchObject({ code: 'lost', reason: 'deleted' })
    await sim.settle(b!.worker.client.lease.revoke(b!.session.id))
    expect(await sim.failure(second.done)).toBeInstanceOf(LostError)
    expect(await sim.failure(b!.barrier.enter())).toBeInstanceOf(LostError)
  })

  test('rejects a different count, and a second participant on the same session', async () => {
    const [a, b] = [await createParticipant('a', 2), await createParticipant('b', 3)]
    await startEntering(a)
    expect(await sim.failure(b.barrier.enter())).toMatchObject({ code: 'failed-precondition' })
    const again = new DoubleBarrier(a.session, 'd', 2)
    expect(await sim.failure(again.enter())).toMatchObject({ code: 'failed-precondition' })
  })

  test('does not join a round whose participants have all died', async () => {
    const [a, b, c] = await createParticipants(3, 2)
    await enterAll([a!, b!])
    for (const { worker } of [a!, b!]) sim.kill(worker)
    await sim.run(10_000)
    expect(await sim.keys()).toEqual(['d/round'])
    const third = await startEntering(c!)
    await sim.run(2_000)
    expect(third.over).toBe(false)
  })
})

describe('leaving', () => {
  test('waits for all participants, in any order', async () => {
    for (const order of [
      [0, 1, 2],
      [2, 1, 0],
      [1, 2, 0],
    ]) {
      const participants = await createParticipants(3)
      await enterAll(participants)
      const leaving = []
      for (const i of order) {
        expect(leaving.some(({ over }) => over)).toBe(false)
        leaving.push(track(participants[i]!.barrier.leave()))
        await sim.run(500)
      }
      await sim.settle(Promise.all(leaving.map(({ done }) => done)))
      expect(await sim.keys()).toEqual([])
    }
  })

  test('makes room for the next round, which gets a higher number', async () => {
    const participants = await createParticipants(3)
    const rounds: number[] = []
    for (let i = 0; i < 3; i++) {
      rounds.push((await enterAll(participants))[0]!)
      await sim.settle(Promise.all(participants.map(({ barrier }) => barrier.leave())))
    }
    expect(rounds).toEqual([...new Set(rounds)].sort((x, y) => x - y))
  })

  test.each([0, 1, 2])('does not wait forever for participant %d if it has died', async (dead) => {
    const participants = await createParticipants(3)
    await enterAll(participants)
    sim.kill(participants[dead]!.worker)
    const others = participants.filter((_, i) => i !== dead)
    const leaving = others.map(({ barrier }) => track(barrier.leave()))
    await sim.run(500)
    expect(leaving.some(({ over }) => over)).toBe(false)
    await sim.settle(Promise.all(leaving.map(({ done }) => done)))
  })

  test.each([0, 1])('removes participant %d even if its wait times out', async (late) => {
    const participants = await createParticipants(2)
    await enterAll(participants)
    const failed = await sim.failure(participants[late]!.barrier.leave({ waitMs: 300 }))
    expect(failed).toMatchObject({ code: 'deadline-exceeded' })
    expect(await sim.settle(participants[late]!.barrier.participants())).toHaveLength(1)
    await sim.settle(participants[1 - late]!.barrier.leave())
    await enterAll(participants)
  })

  test('twice, or without entering, is an error', async () => {
    const participants = await createParticipants(2)
    expect(await sim.failure(participants[0]!.barrier.leave())).toBeInstanceOf(NotHeldError)
    await enterAll(participants)
    const leaving = Promise.all(participants.map(({ barrier }) => barrier.leave()))
    expect(await sim.failure(participants[0]!.barrier.leave())).toBeInstanceOf(NotHeldError)
    await sim.settle(leaving)
  })

  test('throws a LostError after the session has been lost', async () => {
    const participants = await createParticipants(2)
    await enterAll(participants)
    await sim.settle(participants[0]!.session.close())
    expect(participants[0]!.barrier.round).toBeUndefined()
    expect(await sim.failure(participants[0]!.barrier.leave())).toBeInstanceOf(LostError)
    await sim.settle(participants[1]!.barrier.leave())
  })
})

describe('after a network fault', () => {
  test('a participant is queued once if the response to its request was lost', async () => {
    const [a, b] = await createParticipants(2)
    void a!.worker.injectFault('Txn', 'answerLost')
    const first = await startEntering(a!)
    expect(await sim.settle(b!.barrier.participants())).toHaveLength(1)
    await sim.settle(b!.barrier.enter())
    await sim.settle(first.done)
  })

  test('a request that is applied after its participant gave up does not fill the place', async () => {
    const [a, b, c] = await createParticipants(3, 2)
    const sent = a!.worker.injectFault('Txn', 'arrivesLate')
    const failed = sim.failure(a!.barrier.enter({ waitMs: 300 }))
    const arrive = await sent
    await failed
    await sim.run(2_000)
    const second = await startEntering(b!)
    await sim.settle(arrive())
    await sim.run(2_000)
    expect(second.over).toBe(false)
    expect(await sim.settle(b!.barrier.participants())).toHaveLength(1)
    await enterAll([c!])
    await sim.settle(second.done)
  })

  test('a participant that timed out while disconnected withdraws once it is connected again', async () => {
    const [a, b] = await createParticipants(2)
    const first = await startEntering(a!, { waitMs: 1_000 })
    sim.cut(a!.worker)
    expect(await sim.failure(first.done)).toMatchObject({ code: 'unavailable' })
    sim.heal()
    await sim.run(2_000)
    expect(await sim.settle(b!.barrier.participants())).toHaveLength(0)
  })
})

test.each([
  ['', 2],
  ['a/', 2],
  ['a', 0],
  ['a', 1.5],
  ['a', 10_001],
])('a double barrier rejects the name %j with the count %d', async (name, count) => {
  const { session } = await createParticipant('a')
  expect(() => new DoubleBarrier(session, name, count)).toThrow(
    expect.objectContaining({ code: 'invalid-argument' }),
  )
})

test.each([1, 2])(
  'leave fails if the session of the last of %i is lost while it deletes its key',
  async (count) => {
    const participants = await createParticipants(count)
    await enterAll(participants)
    const { worker, session, barrier } = participants.at(-1)!
    const isDeletion = (request: object) => !!(request as TxnRequest).success[0]?.requestDeleteRange
    void worker.injectFault('Txn', 'arrivesLate', isDeletion).then(() => session.orphan())
    const leaving = track(barrier.leave())
    expect(await sim.failure(leaving.done)).toBeInstanceOf(LostError)
  },
)
