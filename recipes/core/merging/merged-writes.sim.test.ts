/** Concurrent calls that share a transaction end as they would with one transaction each. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import fc from '../../../test/support/fast-check.js'
import type { RequestFault } from '../../../test/support/simulated-cluster/recipe-simulation.js'
import { SessionSimulation } from '../../../test/support/simulated-cluster/session-simulation.js'
import { type Lock, Mutex, RateLimiter, Sequence, Session } from '../../index.js'

const NAMES = Array.from({ length: 20 }, (_, i) => `n${i}`)

let sim: SessionSimulation

beforeEach(async () => {
  sim = await SessionSimulation.start()
})
afterEach(() => sim.stop())

const all = <T>(promises: Promise<T>[]) => sim.settle(Promise.all(promises))
const acquireAll = (session: Session, names = NAMES) =>
  all(names.map((name) => new Mutex(session, name).acquire()))

async function expectStored(session: Session, locks: readonly Lock[]): Promise<void> {
  const { kvs } = await sim.settle(session.client.kv.getAll({ all: true }))
  expect(new Map(kvs.map((kv) => [kv.keyString, kv.createRevision]))).toEqual(
    new Map(locks.map((lock) => [lock.key, lock.fencingToken])),
  )
}

test('many locks take one transaction to acquire, and one to release', async () => {
  const { session, worker } = await sim.createHolder('a')
  const locks = await acquireAll(session)
  await all(locks.map((lock) => lock.release()))
  expect(worker.calls.get('Txn')).toBe(2)
  expect(await sim.keys()).toEqual([])
})

test('a session with few locks merges nothing', async () => {
  const locks = await acquireAll((await sim.createHolder('a')).session, NAMES.slice(0, 15))
  expect(new Set(locks.map((lock) => lock.fencingToken)).size).toBe(15)
})

test('equal and nested names on two sessions get the same locks as without merging', async () => {
  const { session, worker } = await sim.createHolder('a')
  const sessions = [session, await sim.settle(Session.create(worker.client))]
  const other = (await sim.createHolder('b')).session
  for (const [i, one] of sessions.entries())
    await acquireAll(
      one,
      NAMES.map((name) => `${i}${name}`),
    )
  const name = fc.constantFrom('a', 'a/b', 'a/b/c', 'a!', 'ab', 'b', 'c')
  const calls = fc.uniqueArray(fc.tuple(fc.nat(1), name), { maxLength: 4, selector: String })
  const property = fc.property(fc.option(name), calls, async (taken, wanted) => {
    const [blocker] = await acquireAll(other, taken === null ? [] : [taken])
    const tries = wanted.map(
      ([i, one]) =>
        () =>
          new Mutex(sessions[i]!, one).tryAcquire(),
    )
    const release = async (locks: (Lock | undefined)[]) => {
      await all(locks.map(async (lock) => lock?.release()))
      return locks.map((lock) => lock !== undefined)
    }
    const alone: (Lock | undefined)[] = []
    for (const tryAcquire of tries) alone.push(await sim.settle(tryAcquire()))
    const expected = await release(alone)
    expect(await release(await all(tries.map((tryAcquire) => tryAcquire())))).toEqual(expected)
    await release([blocker])
    await sim.run(1_000)
  })
  await fc.assert(property, { numRuns: 40 })
})

test('a lock that is held delays only its own caller, and merging pauses', async () => {
  const [a, b] = [await sim.createHolder('a'), await sim.createHolder('b')]
  const [blocker] = await acquireAll(b.session, ['busy'])
  const waiting = new Mutex(a.session, 'busy').acquire()
  const locks = await acquireAll(a.session)
  expect(await sim.isPending(waiting, 100)).toBe(true)
  const countTxns = async (prefix: string) => {
    const before = a.worker.calls.get('Txn')!
    await acquireAll(a.session, [`${prefix}1`, `${prefix}2`, `${prefix}3`])
    return a.worker.calls.get('Txn')! - before
  }
  expect(await countTxns('x')).toBe(3)
  await sim.run(1_000)
  expect(await countTxns('y')).toBe(1)
  await all([blocker!, ...locks].map((lock) => lock.release()))
  expect((await sim.settle(waiting)).held).toBe(true)
})

test('only the release of a deleted key reports a loss', async () => {
  const { session } = await sim.createHolder('a')
  const locks = await acquireAll(session)
  await sim.settle(session.client.kv.delete(locks[3]!.key))
  const reasons = await all(locks.map((lock) => lock.release().catch((error) => error.reason)))
  expect(reasons).toEqual(NAMES.map((_, i) => (i === 3 ? 'deleted' : undefined)))
  expect(await sim.keys()).toEqual([])
})

test.each<RequestFault>(['answerLost', 'arrivesLate'])(
  'locks are acquired and released once if their transaction fails: %s',
  async (fault) => {
    const { session, worker } = await sim.createHolder('a')
    const acquisition = worker.injectFault('Txn', fault)
    const locks = await acquireAll(session)
    await expectStored(session, locks)
    const release = worker.injectFault('Txn', fault)
    await all(locks.map((lock) => lock.release()))
    await sim.settle((await acquisition)())
    await sim.run(100)
    expect(await sim.keys()).toEqual([])
    const next = await acquireAll(session)
    await sim.settle((await release)())
    await expectStored(session, next)
  },
)

test('requests that are too large together are sent one by one', async () => {
  const { session } = await sim.createHolder('a', { owner: 'x'.repeat(100_000) })
  await expectStored(session, await acquireAll(session))
})

test('rate limiters share a transaction, and still see the permits that others took', async () => {
  const [a, b] = [sim.worker('a'), sim.worker('b')]
  const options = { limit: 3, intervalMs: 3_600_000 }
  const limiters = NAMES.map((name) => new RateLimiter(a.client, name, options))
  const takeAll = () => all(limiters.map((limiter) => limiter.tryAcquire()))
  await takeAll()
  const before = a.calls.get('Txn')!
  expect(await takeAll()).not.toContain(false)
  expect(a.calls.get('Txn')! - before).toBe(1)
  await sim.settle(new RateLimiter(b.client, 'n7', options).acquire())
  expect(await takeAll()).toEqual(NAMES.map((name) => name !== 'n7'))
  expect(await takeAll()).not.toContain(true)
})

test('sequences that share a transaction never repeat a number', async () => {
  const create = (worker: string) => {
    const { client } = sim.worker(worker)
    return NAMES.map((name) => new Sequence(client, name, { blockSize: 1 }))
  }
  const sequences = [...create('a'), ...create('b')]
  const drawn = new Set<string>()
  for (let round = 0; round < 3; round++) {
    const numbers = await all(sequences.map((sequence) => sequence.next()))
    for (const [i, number] of numbers.entries()) drawn.add(`${i % NAMES.length} ${number}`)
    await sim.run(1_000)
  }
  expect(drawn.size).toBe(3 * sequences.length)
})
