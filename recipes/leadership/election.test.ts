/** Elections: succession, proclamations, observers and failures. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import {
  RecipeSimulation,
  type Worker,
} from '../../test/support/simulated-cluster/recipe-simulation.js'
import {
  Election,
  ElectionObserver,
  type Leadership,
  LostError,
  NotHeldError,
  Session,
} from '../index.js'

let sim: RecipeSimulation

beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

/** Creates a process that can campaign. */
const createCandidate = async (owner: string) => {
  const worker = sim.worker(owner)
  const session = await sim.settle(Session.create(worker.client))
  return { worker, session, election: new Election(session, 'e') }
}
const campaign = (election: Election, value: string) => sim.settle(election.campaign(value))
const waitForCandidates = async (election: Election, count: number) => {
  for (let i = 0; i < 1_000; i++) {
    if ((await sim.settle(election.participants())).length === count) return
    await sim.run(10)
  }
  throw new Error(`there were never ${count} candidates`)
}
/** Collects the values that an observer yields; `-` stands for no leader. */
const startObserving = async (worker: Worker, signal: AbortSignal) => {
  const seen: string[] = []
  const observer = new ElectionObserver(worker.client, 'e')
  const run = async () => {
    for await (const leader of observer.observe({ signal })) seen.push(leader?.text() ?? '-')
  }
  const ended = run().catch((error) => error)
  await sim.until('the first value', () => seen.length > 0)
  // Gives the observer time to start its watch.
  await sim.run(50)
  return { seen, ended }
}

describe('an election', () => {
  test("is won immediately by the first candidate, with one request and a key in etcd's format", async () => {
    const { worker, session, election } = await createCandidate('a')
    const leadership = await campaign(election, 'at a')
    expect(worker.calls.get('Txn')).toBe(1)
    expect(leadership.key).toBe(`e/${session.id.toString(16)}`)
    const leader = await sim.settle(election.leader())
    expect(leader).toMatchObject({ leads: true, fencingToken: leadership.fencingToken })
    expect(leader!.text()).toBe('at a')
    await sim.settle(leadership.resign())
    expect(await sim.settle(election.leader())).toBeNull()
  })

  test('is won by the next candidate when the leader resigns, with a higher fencing token', async () => {
    const [a, b, c] = [
      await createCandidate('a'),
      await createCandidate('b'),
      await createCandidate('c'),
    ]
    const first = await campaign(a.election, 'a')
    const second = b.election.campaign('b')
    await waitForCandidates(a.election, 2)
    const third = c.election.campaign('c')
    await waitForCandidates(a.election, 3)
    const all = await sim.settle(a.election.participants())
    expect(all.map((one) => [one.text(), one.leads])).toEqual([
      ['a', true],
      ['b', false],
      ['c', false],
    ])
    await sim.settle(first.resign())
    const next = await sim.settle(second)
    expect(next.fencingToken).toBeGreaterThan(first.fencingToken)
    expect((await sim.settle(a.election.leader()))!.text()).toBe('b')
    await sim.settle(next.resign())
    expect((await sim.settle(third)).fencingToken).toBeGreaterThan(next.fencingToken)
  })

  test('aborts the signal of a disconnected leader before the next candidate leads', async () => {
    const [a, b] = [await createCandidate('a'), await createCandidate('b')]
    const first = await campaign(a.election, 'a')
    const second = b.election.campaign('b')
    await waitForCandidates(b.election, 2)
    let abortedAtMs = Number.POSITIVE_INFINITY
    first.signal.addEventListener('abort', () => {
      abortedAtMs = sim.now
    })
    sim.cut(a.worker)
    let wonAtMs = 0
    void second.then(() => {
      wonAtMs = sim.now
    })
    await sim.settle(second)
    expect(abortedAtMs).toBeLessThan(wonAtMs)
    expect(first.leads).toBe(false)
    expect(await sim.failure(first.proclaim('still me'))).toBeInstanceOf(LostError)
  })

  test('is not won by a candidate whose lease expired while it waited', async () => {
    const [a, b] = [await createCandidate('a'), await createCandidate('b')]
    const first = await campaign(a.election, 'a')
    const second = b.election.campaign('b')
    await waitForCandidates(a.election, 2)
    // When its turn comes, the candidate does not know yet that its lease has been revoked.
    await sim.settle(a.worker.client.lease.revoke(b.session.id))
    await sim.settle(first.resign())
    expect(await sim.failure(second)).toBeInstanceOf(LostError)
    expect(await sim.settle(a.election.leader())).toBeNull()
  })

  test('keeps no key for a candidate that has given up', async () => {
    const [a, b] = [await createCandidate('a'), await createCandidate('b')]
    const first = await campaign(a.election, 'a')
    const error = await sim.failure(b.election.campaign('b', { waitMs: 500 }))
    expect(error.code).toBe('busy')
    expect(await sim.keys()).toEqual([first.key])
  })

  test('has the same leadership after another process has resumed the session', async () => {
    const { session, election } = await createCandidate('a')
    const first = await campaign(election, 'a')
    await sim.settle(first.proclaim('a again'))
    session.orphan()
    const next = sim.worker('next')
    const resumed = await sim.settle(Session.resume(next.client, session.id))
    const again = await sim.settle(new Election(resumed, 'e').resume())
    expect(again!.fencingToken).toBe(first.fencingToken)
    await sim.settle(again!.proclaim('back'))
    expect((await sim.settle(new ElectionObserver(next.client, 'e').leader()))!.text()).toBe('back')
    const other = await createCandidate('b')
    expect(await sim.settle(other.election.resume())).toBeUndefined()
  })

  test("rejects the names '' and 'a/'", async () => {
    const { session } = await createCandidate('a')
    for (const name of ['', 'a/'])
      expect(() => new Election(session, name)).toThrow(
        expect.objectContaining({ code: 'invalid-argument' }),
      )
  })
})

describe('a leadership', () => {
  let worker: Worker
  let election: Election
  let leadership: Leadership
  beforeEach(async () => {
    const a = await createCandidate('a')
    worker = a.worker
    election = a.election
    leadership = await campaign(election, 'v0')
  })
  const value = async () => (await sim.settle(election.leader()))?.text()

  test('proclaims values in call order, and keeps its token', async () => {
    const proclaimed = Promise.all(['v1', 'v2', 'v3'].map((v) => leadership.proclaim(v)))
    await sim.settle(proclaimed)
    expect(await value()).toBe('v3')
    const leader = await sim.settle(election.leader())
    expect(leader!.fencingToken).toBe(leadership.fencingToken)
    expect(leader!.leaseId).toBe(election.session.id)
  })

  test('sends a proclamation only when the previous one has finished', async () => {
    const sent = worker.injectFault('Txn', 'held')
    const first = leadership.proclaim('v1')
    const sendFirst = await sent
    const second = leadership.proclaim('v2')
    await sim.run(500)
    await sendFirst()
    await sim.settle(Promise.all([first, second]))
    expect(await value()).toBe('v2')
  })

  test('proclaims a value only once if the response is lost', async () => {
    void worker.injectFault('Txn', 'answerLost')
    await sim.settle(leadership.proclaim('v1'))
    const kv = await sim.settle(worker.client.kv.get(leadership.key))
    expect(kv).toMatchObject({ version: 2 })
    expect(kv!.text()).toBe('v1')
  })

  test('is released by release() and by disposal', async () => {
    await sim.settle(leadership.release())
    expect(leadership.leads).toBe(false)
    const second = await campaign(election, 'y')
    await sim.settle(second[Symbol.asyncDispose]())
    expect(second.leads).toBe(false)
    expect(await sim.settle(election.leader())).toBeNull()
  })

  test('keeps its latest value if an earlier proclamation arrives late', async () => {
    const sent = worker.injectFault('Txn', 'arrivesLate')
    const first = leadership.proclaim('v1')
    const arrive = await sent
    await sim.settle(first)
    await sim.settle(leadership.proclaim('v2'))
    await sim.settle(arrive())
    expect(await value()).toBe('v2')
  })

  test('rejects proclaim() and resign() after its key has been deleted', async () => {
    await sim.settle(worker.client.kv.delete(leadership.key))
    const error = await sim.failure(leadership.proclaim('v1'))
    expect(error).toMatchObject({ code: 'lost', reason: 'deleted' })
    expect(leadership.signal.aborted).toBe(true)
    expect((await sim.failure(leadership.resign())).name).toBe('LostError')
    expect(await sim.keys()).toEqual([])
  })

  test("does not delete the next leader's key after it has been lost", async () => {
    await sim.settle(worker.client.kv.delete(leadership.key))
    // Another client campaigns with the same lease.
    await sim.settle(worker.client.kv.put(leadership.key, 'other', { lease: election.session.id }))
    expect(await sim.failure(leadership.resign())).toBeInstanceOf(LostError)
    expect(await value()).toBe('other')
  })

  test('guards transactions while it lasts', async () => {
    const guarded = () =>
      sim.settle(
        worker.client
          .txn()
          .if(...leadership.guard())
          .commit(),
      )
    expect((await guarded()).succeeded).toBe(true)
    await sim.settle(leadership.proclaim('v1'))
    expect((await guarded()).succeeded).toBe(true)
    await sim.settle(leadership.resign())
    expect((await guarded()).succeeded).toBe(false)
    expect(await sim.failure(leadership.proclaim('v2'))).toBeInstanceOf(NotHeldError)
    expect(await sim.failure(leadership.resign())).toBeInstanceOf(NotHeldError)
    expect(leadership.signal.aborted).toBe(false)
  })
})

describe('an observer', () => {
  test('yields each leader and each proclamation, and null while there is no leader', async () => {
    const controller = new AbortController()
    const { seen, ended } = await startObserving(sim.worker('o'), controller.signal)
    const [a, b] = [await createCandidate('a'), await createCandidate('b')]
    const first = await campaign(a.election, 'a')
    const second = b.election.campaign('b')
    await waitForCandidates(a.election, 2)
    await sim.settle(first.proclaim('a2'))
    await sim.settle(first.resign())
    const next = await sim.settle(second)
    await sim.settle(next.resign())
    await sim.run(100)
    expect(seen).toEqual(['-', 'a', 'a2', 'b', '-'])
    controller.abort()
    expect(await sim.settle(ended)).toMatchObject({ code: 'cancelled' })
  })

  test('does not yield candidates that never led', async () => {
    const [a, b] = [await createCandidate('a'), await createCandidate('b')]
    const first = await campaign(a.election, 'a')
    const controller = new AbortController()
    const { seen } = await startObserving(sim.worker('o'), controller.signal)
    for (let i = 0; i < 3; i++) await sim.failure(b.election.campaign('b', { waitMs: 100 + i }))
    await sim.settle(first.resign())
    await sim.run(100)
    expect(seen).toEqual(['a', '-'])
    controller.abort()
  })

  test('yields all leaders that it missed while it was disconnected', async () => {
    const a = await createCandidate('a')
    const first = await campaign(a.election, 'a')
    const observer = sim.worker('o')
    const controller = new AbortController()
    const { seen } = await startObserving(observer, controller.signal)
    sim.cut(observer)
    await sim.settle(first.resign())
    for (const value of ['b', 'c']) await sim.settle((await campaign(a.election, value)).resign())
    await campaign(a.election, 'd')
    await sim.run(3_000)
    expect(seen).toEqual(['a'])
    sim.heal()
    await sim.until('the current leader', () => seen.at(-1) === 'd', 20_000)
    expect(seen).toEqual(['a', '-', 'b', '-', 'c', '-', 'd'])
    controller.abort()
  })

  test('continues with the current leader after a compaction', async () => {
    const a = await createCandidate('a')
    const first = await campaign(a.election, 'a')
    const observer = sim.worker('o')
    const controller = new AbortController()
    const { seen } = await startObserving(observer, controller.signal)
    sim.cut(observer)
    await sim.settle(first.resign())
    await campaign(a.election, 'b')
    const { revision } = await sim.settle(a.worker.client.kv.put('other', '1'))
    await sim.settle(a.worker.client.kv.compact(revision))
    sim.heal()
    await sim.until('the current leader', () => seen.at(-1) === 'b', 20_000)
    expect(seen).toEqual(['a', 'b'])
    controller.abort()
  })

  test.each(['while there is a leader', 'while there is no leader'])(
    'can be stopped %s',
    async (when) => {
      const a = await createCandidate('a')
      if (when === 'while there is a leader') await campaign(a.election, 'a')
      const observer = sim.worker('o')
      const seen = new ElectionObserver(observer.client, 'e').observe()
      await sim.settle(seen.next())
      const waiting = seen.next()
      await sim.run(100)
      await seen.return()
      expect(await sim.settle(waiting)).toEqual({ done: true, value: undefined })
      expect((await seen.next()).done).toBe(true)
    },
  )

  test('receives no events about waiting candidates', async () => {
    const a = await createCandidate('a')
    await campaign(a.election, 'a')
    const observer = sim.worker('o')
    const controller = new AbortController()
    await startObserving(observer, controller.signal)
    const b = await createCandidate('b')
    for (let i = 0; i < 3; i++) await sim.failure(b.election.campaign('b', { waitMs: 100 }))
    await sim.run(100)
    expect(observer.events.count).toBe(0)
    controller.abort()
  })
})
