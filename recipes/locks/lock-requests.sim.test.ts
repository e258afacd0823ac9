/** The requests that a mutex costs, the order of its calls, and how their waits end. */

import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import type { TxnRequest } from '../../client/wire/generated/rpc.js'
import {
  type Contestant,
  MutexSimulation,
} from '../../test/support/simulated-cluster/mutex-simulation.js'
import { MultiLock, Mutex, Session, SessionSource } from '../index.js'

let sim: MutexSimulation
let a: Contestant
let b: Contestant

beforeEach(async () => {
  sim = await MutexSimulation.start()
  ;[a, b] = (await sim.createContestants(2)) as [Contestant, Contestant]
})
afterEach(() => {
  jest.restoreAllMocks()
  return sim.stop()
})

const isJoin = (request: object) => (request as TxnRequest).success.some((one) => one.requestPut)

/** Holds back the next join. Returns a function that sends it. */
const holdJoin = ({ worker }: Contestant) => sim.settle(worker.injectFault('Txn', 'held', isJoin))

/** Returns the number of transactions that a process sends for these calls. */
async function countTxns({ worker }: Contestant, run: () => Promise<unknown>): Promise<number> {
  worker.calls.clear()
  await sim.settle(run())
  return worker.calls.get('Txn') ?? 0
}

const use = ({ session }: Contestant, name: string) => new Mutex(session, name).using(() => {})

test('a free lock takes two requests', async () => {
  expect(await countTxns(a, () => use(a, 'm'))).toBe(2)
})

test('a burst of calls still shares its transactions', async () => {
  const burst = () => Promise.all(Array.from({ length: 40 }, (_, i) => use(a, `order-${i}`)))
  expect(await countTxns(a, burst)).toBe(2)
})

describe.each(['session', 'source'])('of two calls in one turn on a %s', (kind) => {
  type Base = Session | SessionSource
  const calls = Object.entries({
    acquire: (base: Base) => new Mutex(base, 'm').acquire(),
    tryAcquire: (base: Base) => new Mutex(base, 'm').tryAcquire(),
    reentrant: (base: Base) => new Mutex(base, 'm', { reentrant: true, owner: 'r' }).acquire(),
    multiLock: (base: Base) => new MultiLock(base, ['m', 'n']).acquire(),
    tryMultiLock: (base: Base) => new MultiLock(base, ['m', 'n']).tryAcquire(),
  })

  test.each(calls)('%s gets the lock if it is the first', async (_, call) => {
    const base = kind === 'session' ? a.session : new SessionSource(a.worker.client)
    for (const [, later] of calls) {
      await sim.settle(new Mutex(base, 'free').using(() => {}))
      const [first, second] = [call(base), later(base)]
      expect(await sim.isPending(first)).toBe(false)
      await sim.settle((await first)!.release())
      await sim.settle(second.then((lock) => lock?.release()))
    }
  })
})

describe('a busy lock', () => {
  beforeEach(() => sim.acquire(b.mutex))

  const tryBusy = async (waitMs = 2_000) =>
    expect(a.mutex.acquire({ waitMs })).rejects.toMatchObject({ code: 'busy' })

  test('costs a caller with a short waitMs one request', async () => {
    expect(await countTxns(a, () => tryBusy(0))).toBe(1)
  })

  describe.each([0, 100])('for a caller %i ms away whose last lock was free', (distanceMs) => {
    beforeEach(async () => {
      await sim.settle(use(a, 'free'))
      a.worker.link.distanceMs = distanceMs
    })

    test('costs one request to join the queue, and one to leave it', async () => {
      expect(await countTxns(a, tryBusy)).toBe(2)
    })

    test('goes to that caller before a later one', async () => {
      const c = await sim.createContestant('c')
      const served: string[] = []
      const call = ({ mutex }: Contestant) => mutex.using(({ owner }) => served.push(owner))
      const first = call(a)
      await sim.run(50)
      const second = call(c)
      await sim.waitForQueueLength(b.mutex, 3)
      await sim.settle(Promise.all([b.session.close(), first, second]))
      expect(served).toEqual(['w0', 'c'])
    })
  })

  test('keeps the place of a caller if a later one of its process gives up', async () => {
    const first = a.mutex.acquire()
    const later = a.worker
      .injectFault('Txn', 'held', isJoin)
      .then((send) => Promise.all([tryBusy(), send()]))
    await sim.waitForQueueLength(b.mutex, 2)
    const [, place] = await sim.settle(b.mutex.participants())
    await sim.settle(later)
    await sim.settle(b.session.close())
    expect((await sim.settle(first)).fencingToken).toBe(place!.fencingToken)
  })

  test.each([0, 300, 3_000])('fails after a waitMs of %i, with its holder', async (waitMs) => {
    const startMs = sim.now
    const error = await sim.failure(a.mutex.acquire({ waitMs }))
    expect(error).toMatchObject({ code: 'busy', heldBy: { owner: 'w1' } })
    expect(sim.now - startMs).toBeGreaterThanOrEqual(waitMs)
    expect(sim.now - startMs).toBeLessThan(waitMs + 100)
    expect(await sim.keys()).toHaveLength(1)
  })

  test('counts the time of a slow join towards waitMs', async () => {
    const startMs = sim.now
    const failing = a.mutex.acquire({ waitMs: 3_000 }).catch((error) => error)
    const send = await holdJoin(a)
    await sim.run(1_500)
    await send()
    expect(await sim.settle(failing)).toMatchObject({ code: 'busy' })
    expect(sim.now - startMs).toBeLessThan(3_100)
  })

  describe.each([400, 700, 1_100, 1_500, 2_500])('with responses that take %i ms', (distanceMs) => {
    test.each([2_000, 3_000, 5_000])('fails soon after a waitMs of %i', async (waitMs) => {
      a.worker.link.distanceMs = distanceMs
      const startMs = sim.now
      const error = await sim.failure(a.mutex.acquire({ waitMs }))
      expect(sim.now - startMs).toBeGreaterThanOrEqual(waitMs)
      // A signal does not end the link's delay, which the read of the holder therefore takes in full.
      expect(sim.now - startMs).toBeLessThan(waitMs + Math.max(1_000, distanceMs) + 100)
      if (distanceMs >= waitMs) expect(error.code).toBe('unavailable')
      else
        expect(error).toMatchObject({
          code: 'busy',
          message: expect.stringMatching(`${waitMs} ms`),
        })
    })
  })

  test('serves the callers of a process in order, also one that came during the request', async () => {
    const served: number[] = []
    const call = (n: number) => a.mutex.using(() => served.push(n))
    const calls = [call(1)]
    const send = await holdJoin(a)
    calls.push(call(2), call(3))
    await send()
    await sim.waitForQueueLength(b.mutex, 2)
    await sim.settle(b.session.close())
    await sim.settle(Promise.all(calls))
    expect(served).toEqual([1, 2, 3])
  })
})

describe('while its request is on the way', () => {
  test.each([
    ['cancelled', 60_000],
    ['unavailable', 2_000],
  ])('a call can fail with %s, and leaves no key', async (code, waitMs) => {
    const controller = new AbortController()
    const signal = code === 'cancelled' ? controller.signal : undefined
    const failing = a.mutex.acquire({ waitMs, signal }).catch((error) => error)
    const send = await holdJoin(a)
    if (code === 'cancelled') controller.abort()
    expect(await sim.settle(failing)).toMatchObject({ code })
    await send()
    await sim.run(100)
    expect(await sim.keys()).toEqual([])
    expect((await sim.acquire(a.mutex, { waitMs: 0 })).held).toBe(true)
  })

  test('a call whose session is lost goes on with the next one', async () => {
    const source = new SessionSource(a.worker.client)
    const first = await sim.settle(source.get())
    const acquiring = new Mutex(source, 'm').acquire()
    await holdJoin(a)
    await sim.settle(first.close())
    expect((await sim.settle(acquiring)).key).toBe(source.current!.keyUnder('m'))
  })

  test('a process that blocks its event loop does not get a key that was withdrawn', async () => {
    const acquiring = a.mutex.acquire()
    await (await holdJoin(a))()
    a.worker.clock.block()
    await sim.run(100)
    const other = await sim.acquire(b.mutex, { waitMs: 30_000 })
    a.worker.clock.unblock()
    expect(await sim.isPending(acquiring)).toBe(true)
    await sim.release(other)
    expect((await sim.settle(acquiring)).fencingToken).toBeGreaterThan(other.fencingToken)
  })
})

test('on the pipeline, locks have one holder and rising tokens while the leader is killed', async () => {
  const three = await MutexSimulation.start(3)
  try {
    const tokens = new Map<string, number>()
    const held = new Set<string>()
    let count = 0
    const work = async (index: number) => {
      const { client } = three.worker(`p${index}`, silentLog, 'auto')
      const session = await Session.create(client, { ttlSeconds: 20 })
      for (let i = 0; i < 60; i++) {
        const name = i % 10 === 9 ? 'shared' : `own-${index}`
        await new Mutex(session, name).using(async ({ fencingToken }) => {
          expect(fencingToken).toBeGreaterThan(tokens.get(name) ?? 0)
          expect(held.has(name)).toBe(false)
          tokens.set(name, fencingToken)
          held.add(name)
          await client.kv.get('other')
          held.delete(name)
          count++
        })
      }
    }
    const working = Promise.all([0, 1, 2].map(work))
    await three.until('locks', () => count > 40)
    await three.members.kill(await three.members.leader())
    await three.settle(working)
    expect(await three.keys()).toEqual([])
  } finally {
    await three.stop()
  }
})
