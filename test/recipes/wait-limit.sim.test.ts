/** Every call that waits for other processes takes `waitMs`. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import * as recipes from '../../recipes/index.js'
import { CoordinatorSimulation } from '../support/simulated-cluster/coordinator-simulation.js'

let sim: CoordinatorSimulation

beforeEach(async () => {
  sim = await CoordinatorSimulation.start()
})
afterEach(() => sim.stop())

type Limit = { waitMs?: number; timeoutMs?: number }
type Call = (client: Client, limit: Limit) => Promise<unknown>

interface Row {
  readonly call: Call
  /** Run by another process to make the call wait. Default: the call itself. */
  readonly block?: Call
  /** Run by another process so that the call need not wait. False if it always has to. */
  readonly prepare?: Call | false
  /** Code after `waitMs`. Default: `busy`. */
  readonly code?: string
  /** Whether `timeoutMs` has a meaning of its own. */
  readonly takesBoth?: boolean
}

const ROUND_TRIP_MS = 20
const code = 'deadline-exceeded'
const nothing = async () => {}
const app = (client: Client) => new recipes.Coordinator({ service: 's', client })
const queue = (client: Client) => new recipes.Queue(client, 'q')
const small = (client: Client) => new recipes.Queue(client, 'q', { lengthMax: 1 })
const pair = (client: Client) => new recipes.DoubleBarrier(client, 'x', 2)
const write: Call = (c) => new recipes.RWLock(c, 'x').write.acquire()
const receive: Row = {
  call: (c, o) => queue(c).receive(o),
  block: nothing,
  prepare: (c) => queue(c).enqueue(1),
  code,
}

interface Lockable {
  acquire(limit: Limit): Promise<unknown>
  using(work: () => unknown, limit: Limit): Promise<unknown>
}

function createLockRows(name: string, create: (client: Client) => Lockable, other?: Call) {
  const call: Call = (c, o) => create(c).acquire(o)
  const using: Call = (c, o) => create(c).using(nothing, o)
  const block = other ?? call
  return { [`${name}.acquire`]: { call, block }, [`${name}.using`]: { call: using, block } }
}

const ROWS: Record<string, Row> = {
  ...createLockRows('Mutex', (c) => new recipes.Mutex(c, 'x')),
  ...createLockRows('MultiLock', (c) => new recipes.MultiLock(c, ['x', 'y'])),
  ...createLockRows('RWLock.read', (c) => new recipes.RWLock(c, 'x').read, write),
  ...createLockRows('RWLock.write', (c) => new recipes.RWLock(c, 'x').write),
  ...createLockRows('app.semaphore', (c) => app(c).semaphore('x', { limit: 1 })),
  lock: { call: (c, o) => recipes.lock(c, 'x', o) },
  'app.lock': { call: (c, o) => app(c).lock('x', o) },
  'app.rwLock': { call: (c, o) => app(c).rwLock('x').write.acquire(o) },
  'app.once': {
    call: (c, o) => app(c).once('x', nothing, o),
    block: (c) => app(c).once('x', () => new Promise(() => {})),
  },
  'app.limiter': {
    call: (c, o) => app(c).limiter('x', { limit: 1, intervalMs: 3_600_000 }).acquire(o),
  },
  'Election.campaign': { call: (c, o) => new recipes.Election(c, 'x').campaign('v', o) },
  'WorkerIds.acquire': { call: (c, o) => new recipes.WorkerIds(c, 'x', { max: 0 }).acquire(o) },
  'Barrier.wait': {
    call: (c, o) => new recipes.Barrier(c, 'x').wait(o),
    block: (c) => new recipes.Barrier(c, 'x').hold(),
    code,
  },
  'Latch.wait': {
    call: (c, o) => new recipes.Latch(c, 'x', 1).wait(o),
    block: nothing,
    prepare: (c) => new recipes.Latch(c, 'x', 1).countDown({ id: 'a' }),
    code,
  },
  'DoubleBarrier.enter': {
    call: (c, o) => pair(c).enter(o),
    block: nothing,
    prepare: (c) => pair(c).enter(),
    code,
  },
  'DoubleBarrier.leave': {
    call: async (c, o) => {
      const barrier = pair(c)
      await barrier.enter({ waitMs: 0 })
      await barrier.leave(o)
    },
    block: (c) => pair(c).enter(),
    prepare: false,
    code,
  },
  'Queue.claim': { ...receive, call: (c, o) => queue(c).claim({ max: 2, ...o }) },
  'Queue.receive': receive,
  'Queue.receive of a group': { ...receive, prepare: (c) => queue(c).enqueue(1, { group: 'g' }) },
  'Queue.receive of a delayed item': {
    ...receive,
    block: (c) => queue(c).enqueue(1, { delayMs: 60_000 }),
    prepare: (c) => queue(c).enqueue(1, { delayMs: 100 }),
  },
  'Queue.receive in a pause': {
    ...receive,
    block: (c) => Promise.all([queue(c).enqueue(1), queue(c).pause()]),
  },
  'Queue.result': {
    call: (c, o) => queue(c).result('a', o),
    block: (c) => queue(c).enqueue(1, { id: 'a' }),
    prepare: (c) => Promise.all([queue(c).consume(nothing), queue(c).run(1, { id: 'a' })]),
    code,
  },
  'Queue.run': { call: (c, o) => queue(c).run(1, o), prepare: false, code },
  'Queue.run without room': {
    call: (c, o) => small(c).run(1, { whenFull: 'wait', ...o }),
    prepare: false,
    code,
  },
  'Queue.enqueue': {
    call: (c, o) => small(c).enqueue(1, { whenFull: 'wait', ...o }),
    code,
    takesBoth: true,
  },
  'Queue.enqueueMany': {
    call: (c, o) => small(c).enqueueMany([{ value: 1 }], { whenFull: 'wait', ...o }),
    code,
    takesBoth: true,
  },
}

/** Lets another process make a call, and returns a distant process. */
async function startAfter(call: Call) {
  call(sim.worker('other').client, {}).catch(() => {})
  await sim.run(500)
  const worker = sim.worker('caller')
  worker.link.distanceMs = ROUND_TRIP_MS
  return worker
}

async function expectFailure(call: Promise<unknown>, expected: string, afterMs: number) {
  const startMs = sim.now
  expect(await sim.failure(call)).toMatchObject({ code: expected, timeoutReason: 'busy' })
  expect(sim.now - startMs).toBeGreaterThanOrEqual(afterMs - 1)
  expect(sim.now - startMs).toBeLessThan(afterMs + 25 * ROUND_TRIP_MS)
}

describe.each(Object.entries(ROWS))('%s', (_, row) => {
  const { call, block = call, prepare = nothing } = row

  if (prepare)
    test.each([0, 1])('takes what is free with waitMs %d', async (waitMs) => {
      await sim.settle(call((await startAfter(prepare)).client, { waitMs }))
    })

  test.each([0, 700, 3_000])('gives up after waitMs %d', async (waitMs) => {
    const { client } = await startAfter(block)
    await expectFailure(call(client, { waitMs }), row.code ?? 'busy', waitMs)
  })

  test(row.takesBoth ? 'waits for room beyond timeoutMs' : 'refuses timeoutMs', async () => {
    const { client } = await startAfter(block)
    if (row.takesBoth)
      return expectFailure(call(client, { waitMs: 3_000, timeoutMs: 700 }), code, 3_000)
    const { message } = await sim.failure((async () => call(client, { timeoutMs: 700 }))())
    expect(message).toMatch(/^Unknown option 'timeoutMs'.*waitMs/)
  })

  test('reports a silent cluster', async () => {
    const worker = sim.worker('caller')
    sim.cut(worker)
    expect((await sim.failure(call(worker.client, { waitMs: 0 }))).code).toBe('unavailable')
  })
})

test.each<[string, Call]>([
  ['worker ids', (c, o) => new recipes.WorkerIds(c, 'x', { max: 2 }).acquire(o)],
  ['permits', (c, o) => new recipes.Semaphore(c, 'x', { limit: 3 }).acquire(o)],
  [
    'tokens',
    (c, o) => new recipes.RateLimiter(c, 'x', { limit: 3, intervalMs: 60_000 }).acquire(o),
  ],
  [
    'items',
    (c, o) =>
      queue(c)
        .enqueueMany(['a', 'b', 'c'].map((id) => ({ id, value: 1 })))
        .then(() => queue(c).receive(o)),
  ],
  ['places', (c, o) => new recipes.Queue(c, 'q', { lengthMax: 3 }).enqueue(1, o)],
])('three of four concurrent callers get the three %s', async (_, call) => {
  const calls = [0, 1, 0, 1].map((waitMs, i) => {
    const { client, link } = sim.worker(`w${i}`)
    link.distanceMs = ROUND_TRIP_MS
    return call(client, { waitMs })
  })
  const results = await sim.settle(Promise.allSettled(calls))
  expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(3)
})

test('a free lock takes one request with any waitMs', async () => {
  const { client, calls } = sim.worker('a')
  await sim.settle(recipes.lock(client, 'first'))
  for (const waitMs of [0, 1, 10_000]) {
    calls.clear()
    await sim.settle(recipes.lock(client, `x${waitMs}`, { waitMs }))
    expect([calls.get('Txn'), calls.get('Range')]).toEqual([1, undefined])
  }
})

test.each([-1, Number.NaN, '5', null])('waitMs %p is refused', async (waitMs) => {
  const { client } = sim.worker('a')
  for (const name of ['lock', 'Latch.wait', 'Queue.enqueue', 'Queue.run'])
    await expect(ROWS[name]!.call(client, { waitMs } as Limit)).rejects.toThrow(/waitMs must/)
})
