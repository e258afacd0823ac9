/** Timeout errors say what the call was waiting for. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { SessionSimulation } from '../../test/support/simulated-cluster/session-simulation.js'
import {
  Barrier,
  DoubleBarrier,
  Election,
  GroupMembership,
  Latch,
  MultiLock,
  Mutex,
  PersistentNode,
  RWLock,
  Semaphore,
  Sequence,
  type WaitLimitOptions,
  type WaitOptions,
  WorkerIds,
} from '../index.js'

let sim: SessionSimulation

beforeEach(async () => {
  sim = await SessionSimulation.start()
})
afterEach(() => sim.stop())

const WAIT = { waitMs: 3_000 }

const WAITS: Readonly<Record<string, (client: Client, options: WaitOptions) => Promise<unknown>>> =
  {
    'Barrier.hold': (client, options) => new Barrier(client, 'a').hold(options),
    'Barrier.wait': (client) => new Barrier(client, 'a').wait(WAIT),
    'DoubleBarrier.enter': (client) => new DoubleBarrier(client, 'a', 1).enter(WAIT),
    'Election.campaign': (client) => new Election(client, 'a').campaign('x', WAIT),
    'GroupMembership.join': (client, options) =>
      new GroupMembership(client, 'a', { memberId: 'x' }).join(1, options),
    'Latch.countDown': (client, options) =>
      new Latch(client, 'a', 1, { id: 'a' }).countDown(options),
    'Latch.wait': (client) => new Latch(client, 'a', 1).wait(WAIT),
    'MultiLock.acquire': (client) => new MultiLock(client, ['a', 'b']).acquire(WAIT),
    'Mutex.acquire': (client) => new Mutex(client, 'a').acquire(WAIT),
    'PersistentNode.start': (client, options) => new PersistentNode(client, 'a', 1).start(options),
    'RWLock.read.acquire': (client) => new RWLock(client, 'a').read.acquire(WAIT),
    'Semaphore.tryAcquire': (client, options) =>
      new Semaphore(client, 'a', { limit: 1 }).tryAcquire(options),
    'Sequence.next': (client, options) => new Sequence(client, 'a').next(1, options),
    'WorkerIds.acquire': (client) => new WorkerIds(client, 'a').acquire(WAIT),
  }

describe('if the cluster does not respond, the message and the cause say so', () => {
  test.each(Object.entries(WAITS))('%s', async (name, wait) => {
    const worker = sim.worker('a')
    sim.cut(worker)
    const error = await sim.failure(wait(worker.client as Client, { timeoutMs: 3_000 }))
    expect(error.message).toMatch(/3000 ms waiting for .+: .*(not respond|No member)/)
    const isAcquisition = /\.(acquire|campaign)$/.test(name)
    if (isAcquisition) expect(error.code).toBe('unavailable')
    expect(isAcquisition ? error.cause : error).toMatchObject({
      code: expect.stringMatching(/unavailable|outcome-unknown/),
      cause: { code: expect.stringMatching(/unavailable|deadline-exceeded/) },
    })
    const timeout = error.code === 'outcome-unknown' ? error.cause : error
    expect(timeout).toMatchObject({ timeoutReason: 'unavailable' })
  })

  test('even on a session that is still alive', async () => {
    const { worker, session } = await sim.createHolder('a', { ttlSeconds: 60 })
    sim.cut(worker)
    const error = await sim.failure(new Mutex(session, 'a').acquire({ waitMs: 3_000 }))
    expect(error.message).toContain("the lock 'a': the cluster did not respond")
  })

  test('also with a signal from AbortSignal.timeout()', async () => {
    const worker = sim.worker('a')
    sim.cut(worker)
    const controller = new AbortController()
    const acquiring = sim.failure(
      new Mutex(worker.client, 'a').acquire({ signal: controller.signal }),
    )
    await sim.run(3_000)
    controller.abort(new DOMException('The operation timed out', 'TimeoutError'))
    expect(await acquiring).toMatchObject({
      code: 'deadline-exceeded',
      message: expect.stringContaining('the cluster did not respond'),
    })
  })
})

describe('behind another contender', () => {
  /** Returns the error of a wait whose signal times out. */
  async function timeOut(wait: (options: WaitLimitOptions) => Promise<unknown>, afterMs = 3_000) {
    const controller = new AbortController()
    const waiting = wait({ signal: controller.signal })
    await sim.run(afterMs)
    controller.abort(new DOMException('The operation timed out', 'TimeoutError'))
    return sim.failure(waiting)
  }

  test('the message names the key in front', async () => {
    const { client } = sim.worker('a')
    const held = await sim.settle(new Mutex(client, 'a').acquire())
    const { client: other } = sim.worker('b')
    const error = await timeOut((options) => new Mutex(other, 'a').acquire(options))
    expect(error.message).toContain(
      `waiting for the lock 'a': the key '${held.key}' is in front. ` +
        `The holder is "${held.owner}".`,
    )
  })

  test('the message does not blame an earlier outage', async () => {
    const worker = sim.worker('a')
    const held = await sim.settle(new Mutex(sim.worker('b').client, 'a').acquire())
    sim.cut(worker)
    await sim.failure(new Barrier(worker.client, 'x').wait({ waitMs: 12_000 }))
    sim.heal()
    await sim.settle(held.release())
    const next = await sim.settle(new Mutex(sim.worker('c').client, 'a').acquire())
    const error = await sim.failure(new Mutex(worker.client, 'a').acquire({ waitMs: 9_000 }))
    expect(error).toMatchObject({ code: 'busy', heldBy: { key: next.key } })
    expect(error.cause).toBeUndefined()
  })

  test('the message says that a key without a lease blocks until it is deleted', async () => {
    const { client } = sim.worker('a')
    await sim.settle(client.kv.put('a/settings', 'x'))
    const waits: ((options: WaitLimitOptions) => Promise<unknown>)[] = [
      (options) => new Mutex(client, 'a').acquire(options),
      (options) => new Election(client, 'a').campaign('x', options),
    ]
    for (const wait of waits)
      expect((await timeOut(wait)).message).toContain(
        "the key 'a/settings' is in front and has no lease, so it blocks until it is deleted",
      )
    for (const wait of waits)
      expect((await sim.failure(wait({ waitMs: 3_000 }))).message).toContain(
        "The key 'a/settings' has no lease, so it blocks until it is deleted",
      )
  })

  test('the message of a semaphore says that not enough permits are free', async () => {
    const { client } = sim.worker('a')
    const semaphore = new Semaphore(client, 'a', { limit: 2 })
    await sim.settle(semaphore.acquire())
    const error = await timeOut((options) => semaphore.acquire({ ...options, permits: 2 }))
    expect(error.message).toContain('not enough permits are free (limit 2)')
  })
})

type Contend = (client: Client, options: WaitLimitOptions) => Promise<unknown>

const CONTENDERS: Readonly<Record<string, Contend>> = {
  Election: (client, options) => new Election(client, 'a').campaign('first', options),
  MultiLock: (client, options) =>
    new MultiLock(client, ['a', 'b'], { owner: 'first' }).acquire(options),
  Mutex: (client, options) => new Mutex(client, 'a', { owner: 'first' }).acquire(options),
  RWLock: (client, options) => new RWLock(client, 'a', { owner: 'first' }).write.acquire(options),
  Semaphore: (client, options) =>
    new Semaphore(client, 'a', { limit: 1, owner: 'first' }).acquire(options),
}

describe.each(Object.entries(CONTENDERS))('%s', (_name, contend) => {
  test.each(['another client', 'the same client'])(
    'is busy and names a holder on %s',
    async (who) => {
      const holder = sim.worker('holder')
      await sim.settle(contend(holder.client, {}))
      const [key] = (await sim.keys()).filter((one) => !one.endsWith('/limit'))
      const { client } = who === 'the same client' ? holder : sim.worker('waiter')
      // The key directly in front is then not the holder's.
      contend(sim.worker('between').client, {}).catch(() => {})
      await sim.run(500)
      const error = await sim.failure(contend(client, { waitMs: 200 }))
      expect(error).toMatchObject({
        code: 'busy',
        timeoutReason: 'busy',
        heldBy: { owner: 'first', key },
      })
      expect(JSON.parse(JSON.stringify(error)).heldBy.key).toBe(key)
    },
  )

  test('is unavailable for all callers if the cluster goes down while they wait', async () => {
    await sim.settle(contend(sim.worker('holder').client, {}))
    const waiter = sim.worker('waiter')
    const errors = [1, 2, 3].map(() => contend(waiter.client, { waitMs: 600 }).catch((e) => e))
    await sim.run(500)
    sim.cut(waiter)
    for (const error of await sim.settle(Promise.all(errors)))
      expect(error).toMatchObject({ code: 'unavailable', timeoutReason: 'unavailable' })
  })
})

test.each<[string, Contend]>([
  ['DoubleBarrier.enter', (client, options) => new DoubleBarrier(client, 'a', 2).enter(options)],
  [
    'DoubleBarrier.leave',
    async (client, options) => {
      const barriers = [client, sim.worker('b').client].map((one) => new DoubleBarrier(one, 'a', 2))
      await Promise.all(barriers.map((barrier) => barrier.enter()))
      await barriers[0]!.leave(options)
    },
  ],
  ['Latch.wait', (client, options) => new Latch(client, 'a', 1).wait(options)],
  [
    'Barrier.wait',
    async (client, options) => {
      await new Barrier(client, 'a').hold()
      await new Barrier(client, 'a').wait(options)
    },
  ],
  [
    'PersistentNode.start',
    async (client, { waitMs }) => {
      await new PersistentNode(sim.worker('b').client, 'a', 1).start()
      await new PersistentNode(client, 'a', 1).start({ timeoutMs: waitMs })
    },
  ],
])('%s is busy while it waits for others', async (_name, wait) => {
  const error = await sim.failure(wait(sim.worker('a').client, { waitMs: 3_000 }))
  expect(error).toMatchObject({ code: 'deadline-exceeded', timeoutReason: 'busy' })
})

test.each<[string, (client: Client) => Promise<unknown>]>([
  ['Election.resume', (client) => new Election(client, 'a').resume()],
  ['MultiLock.tryAcquire', (client) => new MultiLock(client, ['a', 'b']).tryAcquire()],
  ['Mutex.tryAcquire', (client) => new Mutex(client, 'a').tryAcquire()],
  ['RWLock.read.tryAcquire', (client) => new RWLock(client, 'a').read.tryAcquire()],
  ['RWLock.write.resume', (client) => new RWLock(client, 'a').write.resume()],
  ['Semaphore.resume', (client) => new Semaphore(client, 'a', { limit: 1 }).resume()],
  ['Semaphore.tryAcquire', (client) => new Semaphore(client, 'a', { limit: 1 }).tryAcquire()],
])("%s gives up after the client's timeoutMs", async (_name, call) => {
  const worker = sim.worker('a')
  sim.cut(worker)
  const error = await sim.failure(call(worker.client))
  expect(error).toMatchObject({ code: 'unavailable', timeoutReason: 'unavailable' })
  expect(error.message).toContain(`after ${worker.client.timeoutMs} ms`)
})

test.each<[string, (client: Client) => Promise<unknown>]>([
  ['Mutex', (client) => new Mutex(client, 'a').tryAcquire({ timeoutMs: 500 })],
  ['MultiLock', (client) => new MultiLock(client, ['a', 'b']).tryAcquire({ timeoutMs: 500 })],
])('%s.tryAcquire does not call a lock busy behind an unanswered request', async (_name, call) => {
  const worker = sim.worker('a')
  await sim.settle(new Mutex(worker.client, 'a').using(() => {}))
  sim.cut(worker)
  for (let i = 0; i < 3; i++)
    expect(await sim.failure(call(worker.client))).toMatchObject({ timeoutReason: 'unavailable' })
})

test('concurrent tries on a lock that another client holds share one request', async () => {
  await sim.settle(new Mutex(sim.worker('holder').client, 'a').acquire())
  const worker = sim.worker('a')
  const tries = Array.from({ length: 200 }, () => new Mutex(worker.client, 'a').tryAcquire())
  expect(new Set(await sim.settle(Promise.all(tries)))).toEqual(new Set([undefined]))
  expect(worker.calls.get('Txn')).toBe(1)
})
