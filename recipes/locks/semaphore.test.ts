/** Semaphores: ordering, requests for several permits, limits and round trips. */

import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { KeyValue } from '../../client/kv/key-value.js'
import {
  countCalls,
  type SessionHolder,
  SessionSimulation,
} from '../../test/support/simulated-cluster/session-simulation.js'
import { LostError, NotHeldError, type Permit, Semaphore, type SemaphoreOptions } from '../index.js'
import { encodeClaim } from './semaphore-value.js'

let sim: SessionSimulation

beforeEach(async () => {
  sim = await SessionSimulation.start()
})
afterEach(() => sim.stop())

type SemaphoreUser = SessionHolder & { readonly semaphore: Semaphore }

/** Starts a process with a semaphore named `s`. */
async function startProcess(
  owner: string,
  options: SemaphoreOptions = { limit: 2 },
): Promise<SemaphoreUser> {
  const holder = await sim.createHolder(owner)
  return { ...holder, semaphore: new Semaphore(holder.session, 's', options) }
}

async function startProcesses(count: number, options?: SemaphoreOptions): Promise<SemaphoreUser[]> {
  const all = []
  for (let i = 0; i < count; i++) all.push(await startProcess(`w${i}`, options))
  return all
}

/** Starts to acquire permits, and waits until the queue has the given length. */
async function queueRequest({ semaphore }: SemaphoreUser, queued: number, permits = 1) {
  const acquired = semaphore.acquire({ permits })
  acquired.catch(() => {})
  await sim.waitForQueueLength(semaphore, queued)
  return { acquired }
}

/** All keys except the limit. */
const claims = async () => (await sim.keys()).filter((key) => key !== 's/limit')

describe('a wide semaphore', () => {
  const hold = async ({ semaphore }: SemaphoreUser, count: number) => {
    for (let i = 0; i < count; i++) await sim.settle(semaphore.acquire())
  }

  test('grants a free permit in one request, which does not read all holders', async () => {
    const user = await startProcess('a', { limit: 100 })
    await hold(user, 60)
    const decode = jest.spyOn(KeyValue.prototype, 'json')
    const before = countCalls(user.worker)
    await sim.settle(user.semaphore.acquire())
    expect(countCalls(user.worker) - before).toBe(1)
    await sim.settle(user.semaphore.tryAcquire())
    expect(decode.mock.calls.length).toBeLessThan(10)
    decode.mockRestore()
  })

  test.each([
    ['its own', (permits: number) => encodeClaim({ owner: 'b', permits })],
    ['that of 0.6', (permits: number) => JSON.stringify({ owner: 'b', permits })],
  ])('counts a large claim behind many small ones, in %s format', async (_, encode) => {
    const user = await startProcess('a', { limit: 52 })
    await hold(user, 40)
    await sim.settle(user.worker.client.kv.put('s/permits/1', encode(10)))
    await hold(user, 1)
    expect(await sim.settle(user.semaphore.tryAcquire())).toBeDefined()
    expect(await sim.settle(user.semaphore.tryAcquire())).toBeUndefined()
    expect((await sim.failure(user.semaphore.acquire({ waitMs: 100 }))).code).toBe('busy')
  })
})

describe('a semaphore', () => {
  test('grants permits up to its limit, and queues further requests in order', async () => {
    const all = await startProcesses(5)
    const permits: Permit[] = []
    for (const { semaphore } of all.slice(0, 2)) permits.push(await sim.settle(semaphore.acquire()))
    expect(await sim.settle(all[2]!.semaphore.tryAcquire())).toBeUndefined()
    const waits: Promise<Permit>[] = []
    for (const [i, user] of all.slice(2).entries()) {
      const { acquired } = await queueRequest(user, i + 3)
      waits.push(acquired)
    }
    expect(await sim.settle(all[0]!.semaphore.participants())).toMatchObject([
      { owner: 'w0', state: 'holding', permits: 1, fencingToken: permits[0]!.fencingToken },
      { owner: 'w1', state: 'holding' },
      { owner: 'w2', state: 'waiting' },
      { owner: 'w3', state: 'waiting' },
      { owner: 'w4', state: 'waiting' },
    ])
    await sim.settle(permits[1]!.release())
    const third = await sim.settle(waits[0]!)
    expect(await sim.isPending(waits[1]!)).toBe(true)
    await sim.settle(permits[0]!.release())
    await sim.settle(waits[1]!)
    expect(await sim.isPending(waits[2]!)).toBe(true)
    await sim.settle(third.release())
    await sim.settle((await sim.settle(waits[2]!)).release())
    await sim.settle((await waits[1]!).release())
    expect(await claims()).toEqual([])
  })

  test('makes small requests wait behind an earlier request for many permits', async () => {
    const all = await startProcesses(4, { limit: 4 })
    const three = await sim.settle(all[0]!.semaphore.acquire({ permits: 3 }))
    const { acquired: heavy } = await queueRequest(all[1]!, 2, 3)
    const { acquired: light } = await queueRequest(all[2]!, 3)
    // One permit is free, but not for a later request.
    expect(await sim.isPending(light)).toBe(true)
    expect(await sim.settle(all[3]!.semaphore.tryAcquire())).toBeUndefined()
    await sim.settle(three.release())
    expect((await sim.settle(heavy)).permits).toBe(3)
    expect((await sim.settle(light)).permits).toBe(1)
    expect(await sim.settle(all[3]!.semaphore.tryAcquire())).toBeUndefined()
  })

  test('grants permits to the requests behind one that times out', async () => {
    const all = await startProcesses(4, { limit: 4 })
    await sim.settle(all[0]!.semaphore.acquire({ permits: 3 }))
    const impatient = all[1]!.semaphore.acquire({ permits: 4, waitMs: 2_000 })
    await sim.waitForQueueLength(all[1]!.semaphore, 2)
    const { acquired: light } = await queueRequest(all[2]!, 3)
    const { acquired: beside } = await queueRequest(all[3]!, 4)
    expect((await sim.failure(impatient)).code).toBe('busy')
    await sim.settle(light)
    expect(await sim.isPending(beside)).toBe(true)
  })

  test('takes one round trip to acquire free permits, and one to release', async () => {
    const { semaphore, worker } = await startProcess('a')
    await sim.settle((await sim.settle(semaphore.acquire())).release())
    const before = countCalls(worker)
    const permit = await sim.settle(semaphore.acquire({ permits: 2 }))
    expect(countCalls(worker) - before).toBe(1)
    expect(await sim.settle(semaphore.tryAcquire())).toBeUndefined()
    expect(countCalls(worker) - before).toBe(2)
    await sim.settle(permit.release())
    expect(countCalls(worker) - before).toBe(3)
    await sim.settle(semaphore.tryAcquire())
    expect(countCalls(worker) - before).toBe(5)
  })

  test('wakes the first waiter after a release, and then the waiter behind it', async () => {
    const all = await startProcesses(6)
    const first = await sim.settle(all[0]!.semaphore.acquire())
    const second = await sim.settle(all[1]!.semaphore.acquire())
    const waits: Promise<Permit>[] = []
    for (const [i, user] of all.slice(2).entries()) {
      const { acquired } = await queueRequest(user, i + 3)
      waits.push(acquired)
    }
    await sim.run(500)
    const events = () => all.slice(2).map(({ worker }) => worker.events.count)
    await sim.settle(first.release())
    const third = await sim.settle(waits[0]!)
    await sim.run(200)
    expect(events()).toEqual([1, 1, 0, 0])
    await sim.settle(second.release())
    await sim.settle(waits[1]!)
    await sim.run(200)
    expect(events()).toEqual([1, 2, 1, 0])
    await sim.settle(third.release())
    await sim.settle(waits[2]!)
    await sim.run(200)
    expect(events()).toEqual([1, 2, 2, 1])
  })

  test('frees the permits of a disconnected holder', async () => {
    const [a, b] = [await startProcess('a'), await startProcess('b')]
    const permit = await sim.settle(a.semaphore.acquire({ permits: 2 }))
    const { acquired: waiting } = await queueRequest(b, 2, 2)
    sim.cut(a.worker)
    await sim.settle(waiting)
    expect(permit.held).toBe(false)
    expect(permit.signal.aborted).toBe(true)
    expect(await sim.failure(permit.release())).toBeInstanceOf(LostError)
  })

  test('does not grant a request whose key was deleted', async () => {
    const [a, b] = [await startProcess('a'), await startProcess('b')]
    const permit = await sim.settle(a.semaphore.acquire({ permits: 2 }))
    const { acquired: waiting } = await queueRequest(b, 2)
    const [, { key } = { key: '' }] = await sim.settle(a.semaphore.participants())
    await sim.settle(a.worker.client.kv.delete(key))
    await sim.settle(permit.release())
    expect(await sim.failure(waiting)).toMatchObject({ code: 'lost', reason: 'deleted' })
  })

  test('counts a key with an invalid value as one permit', async () => {
    const { semaphore, worker, session } = await startProcess('a')
    await sim.settle(semaphore.acquire())
    await sim.settle(worker.client.kv.put('s/permits/odd', '{', { lease: session.id }))
    expect(await sim.settle(semaphore.tryAcquire())).toBeUndefined()
    const [, odd] = await sim.settle(semaphore.participants())
    expect(odd).toMatchObject({ owner: '', permits: 1, state: 'holding' })
  })

  test('rejects a second release, and releases permits if the callback throws', async () => {
    const { semaphore } = await startProcess('a')
    const permit = await sim.settle(semaphore.acquire())
    await sim.settle(permit.release())
    expect(await sim.failure(permit.release())).toBeInstanceOf(NotHeldError)
    const failing = semaphore.using(() => {
      throw new RangeError('mine')
    })
    expect(await sim.failure(failing)).toBeInstanceOf(RangeError)
    expect(await claims()).toEqual([])
  })
})

describe('one session', () => {
  test('can hold several permits', async () => {
    const { semaphore, session } = await startProcess('a', { limit: 3 })
    const other = new Semaphore(session, 's')
    const acquiring = [semaphore.acquire(), semaphore.acquire()]
    const held = await sim.settle(Promise.all(acquiring))
    held.push(await sim.settle(other.acquire()))
    expect(new Set(held.map(({ key }) => key)).size).toBe(3)
    const waiting = semaphore.acquire()
    expect(await sim.isPending(waiting)).toBe(true)
    await sim.settle(held[2]!.release())
    await sim.settle(waiting)
  })

  test('gets back its permits when it is resumed, but not its waiting requests', async () => {
    const a = await startProcess('a', { limit: 2 })
    const permit = await sim.settle(a.semaphore.acquire({ permits: 2 }))
    await queueRequest(a, 2)
    const { session } = await sim.resumeHolder(a)
    const semaphore = new Semaphore(session, 's')
    const resumed = await sim.settle(semaphore.resume())
    expect(resumed).toMatchObject({ permits: 2, fencingToken: permit.fencingToken, owner: 'a' })
    expect(await sim.settle(semaphore.resume())).toBeUndefined()
    await sim.settle(resumed!.release())
    expect(await claims()).toEqual([])
  })
})

/** Returns how many permits a process can hold at once. */
async function countFree({ semaphore }: Pick<SemaphoreUser, 'semaphore'>): Promise<number> {
  const permit = await sim.settle(semaphore.tryAcquire())
  if (permit === undefined) return 0
  const others = await countFree({ semaphore })
  await sim.settle(permit.release())
  return 1 + others
}

describe('the limit', () => {
  test.each([
    [2, 4, false],
    [4, 2, false],
    [2, 4, true],
  ])(
    'follows a deployment from %i to %i and back (read by others: %s)',
    async (from, to, isRead) => {
      const reader = await startProcess('reader', {})
      for (const limit of [from, to, from]) {
        const user = await startProcess(`v${sim.now}`, { limit })
        expect(await countFree(user)).toBe(limit)
        expect(await sim.settle(reader.semaphore.limit())).toBe(limit)
        if (isRead) expect(await countFree(reader)).toBe(limit)
      }
      await sim.settle(reader.semaphore.setLimit(3))
      expect(await countFree(await startProcess('last', { limit: to }))).toBe(3)
    },
  )

  test.each([2, 4])('lets a waiter pass a holder with a higher one (%i stored)', async (limit) => {
    await countFree(await startProcess('first', { limit }))
    const [low, high] = [await startProcess('low'), await startProcess('high', { limit: 4 })]
    const three = await sim.settle(high.semaphore.acquire({ permits: 3 }))
    await sim.settle(high.semaphore.acquire())
    const { acquired } = await queueRequest(low, 3)
    const all = await sim.settle(low.semaphore.participants())
    expect(all.map(({ state }) => state)).toEqual(['holding', 'holding', 'waiting'])
    await sim.settle(three.release())
    expect(await sim.isPending(acquired)).toBe(false)
  })

  test('is no fixed one if 0.6 has stored it in two keys without a lease', async () => {
    const reader = await startProcess('reader', {})
    const { kv } = reader.worker.client
    await sim.settle(kv.put('s/limit', '2').then(() => kv.put('s/limit-option', '4')))
    expect(await countFree(reader)).toBe(4)
    expect(await countFree(await startProcess('user', { limit: 3 }))).toBe(3)
    expect(await countFree(reader)).toBe(3)
  })

  test('can be omitted only if it has already been stored', async () => {
    const [a, b] = [await startProcess('a'), await startProcess('b', {})]
    for (const failing of [b.semaphore.acquire(), b.semaphore.tryAcquire()])
      expect(await sim.failure(failing)).toMatchObject({ code: 'limit', stored: undefined })
    await sim.settle(a.semaphore.acquire())
    expect((await sim.settle(b.semaphore.acquire())).held).toBe(true)
    expect(await sim.settle(b.semaphore.tryAcquire())).toBeUndefined()
  })

  test('can be raised, which grants waiting requests', async () => {
    const all = await startProcesses(4, { limit: 1 })
    await sim.settle(all[0]!.semaphore.acquire())
    const waits: Promise<Permit>[] = []
    for (const [i, user] of all.slice(1).entries()) {
      const { acquired } = await queueRequest(user, i + 2)
      waits.push(acquired)
    }
    await sim.settle(all[0]!.semaphore.setLimit(3))
    await sim.settle(Promise.all(waits.slice(0, 2)))
    expect(await sim.isPending(waits[2]!)).toBe(true)
    expect(await sim.settle(all[1]!.semaphore.limit())).toBe(3)
    const left = all[0]!.semaphore.acquire({ waitMs: 100 })
    expect((await sim.failure(left)).code).toBe('busy')
  })

  test('can be lowered, which revokes no permits but blocks new ones until enough are free', async () => {
    const all = await startProcesses(6, { limit: 4 })
    const held: Permit[] = []
    for (const { semaphore } of all.slice(0, 4)) held.push(await sim.settle(semaphore.acquire()))
    const { acquired: early } = await queueRequest(all[4]!, 5)
    await sim.settle(all[0]!.semaphore.setLimit(2))
    const late = all[0]!.semaphore.acquire()
    await sim.waitForQueueLength(all[0]!.semaphore, 6)
    expect(held.every((permit) => permit.held)).toBe(true)
    for (const permit of [held[3]!, held[1]!]) {
      await sim.settle(permit.release())
      expect(await sim.isPending(early)).toBe(true)
    }
    await sim.settle(held[0]!.release())
    await sim.settle(early)
    expect(await sim.isPending(late)).toBe(true)
    await sim.settle(held[2]!.release())
    await sim.settle(late)
  })

  test('can be lowered, which makes waiting requests for more permits fail', async () => {
    const [a, b, c] = await startProcesses(3, { limit: 3 })
    const permit = await sim.settle(a!.semaphore.acquire())
    const { acquired: heavy } = await queueRequest(b!, 2, 3)
    const { acquired: light } = await queueRequest(c!, 3)
    await sim.settle(a!.semaphore.setLimit(2))
    expect(await sim.failure(heavy)).toMatchObject({ code: 'limit', stored: 2 })
    expect((await sim.settle(light)).held).toBe(true)
    expect(permit.held).toBe(true)
  })

  test('causes an error if its stored value is invalid', async () => {
    const { semaphore, worker } = await startProcess('a', {})
    await sim.settle(worker.client.kv.put('s/limit', 'many'))
    expect((await sim.failure(semaphore.acquire())).code).toBe('invalid-value')
    expect(await claims()).toEqual([])
  })

  test.each([0, -1, 1.5, 10_001, Number.NaN])('cannot be %d', async (limit) => {
    const { session, semaphore } = await startProcess('a')
    const invalid = expect.objectContaining({ code: 'invalid-argument' })
    expect(() => new Semaphore(session, 's', { limit })).toThrow(invalid)
    expect((await sim.failure(semaphore.setLimit(limit))).code).toBe('invalid-argument')
    expect((await sim.failure(semaphore.acquire({ permits: limit }))).code).toBe('invalid-argument')
  })

  test('cannot be exceeded by a single request', async () => {
    const { semaphore, worker } = await startProcess('a')
    const before = countCalls(worker)
    for (const failing of [semaphore.acquire({ permits: 3 }), semaphore.tryAcquire({ permits: 3 })])
      expect((await sim.failure(failing)).code).toBe('invalid-argument')
    expect(countCalls(worker)).toBe(before)
  })
})

test.each(['', '/', 'a/'])("a semaphore rejects the name '%s'", async (name) => {
  const { session } = await sim.createHolder('a')
  expect(() => new Semaphore(session, name)).toThrow(
    expect.objectContaining({ code: 'invalid-argument' }),
  )
})
