/** Overloaded locks, and the order in which the waiters of one process and of several are served. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { FleetSimulation } from '../../test/support/simulated-cluster/fleet-simulation.js'
import { Election, Mutex, RWLock, Semaphore, type WaitLimitOptions } from '../index.js'

type Acquire = (client: Client, options?: WaitLimitOptions) => Promise<{ release(): Promise<void> }>

const KINDS = {
  mutex: (client, options) => new Mutex(client, 'x').acquire(options),
  election: (client, options) => new Election(client, 'x').campaign('me', options),
  writer: (client, options) => new RWLock(client, 'x').write.acquire(options),
  semaphore: (client, options) => new Semaphore(client, 'x', { limit: 1 }).acquire(options),
} satisfies Record<string, Acquire>

let sim: FleetSimulation
let clients: Client[]

beforeEach(async () => {
  sim = await FleetSimulation.start()
  clients = ['a', 'b', 'c', 'd'].map((name) => {
    const { client, link } = sim.worker(name)
    link.distanceMs = 20
    return client
  })
})
afterEach(() => sim.stop())

test.each(Object.entries<Acquire>(KINDS))(
  '%s: serves at five times its capacity',
  async (_, acquire) => {
    let served = 0
    const use = async (client: Client, options?: WaitLimitOptions) => {
      await (await acquire(client, options)).release()
      served++
    }
    await sim.settle(Promise.all(clients.map((client) => use(client))))
    served = 0
    const { elapsedMs } = await sim.drive(
      clients.map((client) => () => use(client)),
      30,
    )
    const turnMs = elapsedMs / served
    const calls = []
    for (let i = 0; i < 5 * 40; i++) {
      if (i === 5 * 20) served = 0
      calls.push(
        use(clients[i % 4]!, { waitMs: 10 * turnMs }).catch((error) => error.timeoutReason),
      )
      await sim.run(turnMs / 5)
    }
    expect(served).toBeGreaterThanOrEqual(0.7 * 20)
    expect(new Set(await sim.settle(Promise.all(calls)))).toEqual(new Set([undefined, 'busy']))
    expect((await sim.keys()).filter((key) => key !== 'x/limit')).toEqual([])
  },
)

test.each([
  ['mutex', '', 'a1 b1 a2 b2 a3'],
  ['mutex', 'a1', 'a2 b1 a3 b2'],
  ['writer', '', 'a1 b1 a2 a3 b2'],
  ['writer', 'a1', 'a2 b1 a3 b2'],
  ['semaphore', 'a2', 'a1 b1 a3 b2'],
] as const)('%s: if "%s" gives up, the order is %s', async (kind, leaver, expected) => {
  const acquire: Acquire = KINDS[kind]
  const held = await sim.settle(acquire(clients[2]!))
  const [order, controller] = [[] as string[], new AbortController()]
  const use = async (name: string) => {
    const signal = name === leaver ? controller.signal : undefined
    const lock = await acquire(clients[name[0] === 'a' ? 0 : 1]!, { signal })
    order.push(name)
    await lock.release()
  }
  const calls = []
  for (const name of ['a1', 'b1', 'a2', 'a3', 'b2']) {
    calls.push(use(name).catch(() => {}))
    await sim.run(200)
  }
  controller.abort()
  await sim.settle(Promise.all([held.release(), ...calls]))
  expect(order.join(' ')).toBe(expected)
})

test('a caller does not get the place of a request for other permits', async () => {
  const semaphore = new Semaphore(clients[0]!, 'x', { limit: 2 })
  const held = await sim.settle(semaphore.acquire({ permits: 2 }))
  const small = semaphore.acquire({ waitMs: 200 }).catch(() => {})
  const large = semaphore.acquire({ permits: 2 })
  await sim.settle(small)
  await sim.settle(Promise.all([held.release(), large]))
  expect(await sim.settle(semaphore.participants())).toMatchObject([{ permits: 2 }])
})

test('a caller does not get a lock that its place had lost before the call', async () => {
  const [near, far] = [sim.worker('near'), sim.worker('far')]
  far.link.distanceMs = 500
  const holder = await sim.settle(new Mutex(near.client, 'x').acquire())
  const first = new AbortController()
  new Mutex(far.client, 'x').acquire({ signal: first.signal }).catch(() => {})
  await sim.run(3_000)
  await sim.settle(holder.release())
  await sim.settle(near.client.kv.delete((await sim.keys())[0]!))
  await sim.settle(new Mutex(near.client, 'x').acquire())
  const second = new Mutex(far.client, 'x').acquire({ waitMs: 3_000 })
  await sim.run(10)
  first.abort()
  expect(await sim.failure(second)).toMatchObject({ reason: 'deleted' })
})

const toPermit =
  (limit: number, permits = 1) =>
  (client: Client, options?: WaitLimitOptions) =>
    new Semaphore(client, 'x', { limit }).acquire({ ...options, permits })
const read = (client: Client, options?: WaitLimitOptions) =>
  new RWLock(client, 'x').read.acquire(options)

interface Passing {
  /** The lock in front. */
  readonly block: Acquire
  /** Whether that is released before the other call passes. */
  readonly isFreed?: boolean
  readonly wait: typeof read | ReturnType<typeof toPermit>
  pass(client: Client): Promise<{ fencingToken: number; release(): Promise<void> } | undefined>
}

const PASSINGS: Record<string, Passing> = {
  'a higher limit': { block: toPermit(1), wait: toPermit(1), pass: toPermit(3) },
  'a try with a higher limit': {
    block: toPermit(1),
    wait: toPermit(1),
    pass: (client) => new Semaphore(client, 'x', { limit: 3 }).tryAcquire(),
  },
  'a limit that is raised and lowered again': {
    block: toPermit(1),
    wait: toPermit(1),
    async pass(client) {
      const semaphore = new Semaphore(client, 'x')
      await semaphore.setLimit(3)
      const permit = await semaphore.acquire()
      await semaphore.setLimit(1)
      return permit
    },
  },
  'the same limit': { block: toPermit(2, 2), isFreed: true, wait: toPermit(2), pass: toPermit(2) },
  'a reader': { block: KINDS.writer, isFreed: true, wait: read, pass: read },
}

describe.each(Object.entries(PASSINGS))('after %s has passed a place', (_, passing) => {
  const { block, isFreed, wait, pass } = passing

  test.each([50, 3_000])('a new caller gets a higher token, with %i ms to join', async (joinMs) => {
    const [near, far] = [sim.worker('near'), sim.worker('far')]
    // A client that has just stored its option does not store it again in the background.
    await sim.settle((await sim.settle(wait(clients[1]!))).release())
    if (!isFreed) await sim.settle((await sim.settle(toPermit(3)(near.client))).release())
    const held = await sim.settle(block(clients[1]!))
    await sim.run(200)
    const first = new AbortController()
    const passed = wait(far.client, { signal: first.signal })
    passed.then((lock) => lock.release()).catch(() => {})
    await sim.run(500)
    far.link.distanceMs = 400
    if (isFreed) await sim.settle(held.release())
    const earlier = (await sim.settle(pass(near.client)))!
    await sim.settle(earlier.release())

    const later = wait(far.client)
    await sim.run(joinMs)
    first.abort()
    if (!isFreed) await sim.settle(held.release())
    const lock = await sim.settle<Awaited<typeof later>>(later)
    expect(lock.fencingToken).toBeGreaterThan(earlier.fencingToken)
    await sim.settle(lock.release())
    await sim.run(3_000)
    expect((await sim.keys()).filter((key) => !key.startsWith('x/limit'))).toEqual([])
  })
})

test.each(['acquire', 'tryAcquire'] as const)(
  'a caller gets a higher token than a permit from %s that came before its call',
  async (method) => {
    const withLimit = (limit: number) => new Semaphore(clients[0]!, 'x', { limit })
    const held = await sim.settle(new Semaphore(clients[1]!, 'x', { limit: 1 }).acquire())
    const first = new AbortController()
    withLimit(1)
      .acquire({ signal: first.signal })
      .catch(() => {})
    await sim.run(500)
    const overtaking = (await sim.settle(withLimit(3)[method]()))!
    await sim.settle(overtaking.release())
    const later = withLimit(1).acquire()
    await sim.run(500)
    first.abort()
    await sim.settle(held.release())
    const permit = await sim.settle(later)
    expect(permit.fencingToken).toBeGreaterThan(overtaking.fencingToken)
    await sim.settle(permit.release())
    expect((await sim.keys()).filter((key) => !key.startsWith('x/limit'))).toEqual([])
  },
)
