/** Each kind of callback in each event, whether it obeys its signal, ignores it, throws or hangs. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { CoordinatorSimulation } from '../../../test/support/simulated-cluster/coordinator-simulation.js'
import { type Coordinator, LeaderSelector } from '../../index.js'
import { waitForAbort } from '../retry/abort.js'

let sim: CoordinatorSimulation

beforeEach(async () => {
  sim = await CoordinatorSimulation.start(1)
})
afterEach(() => sim.stop())

type Work = (handle: { readonly signal: AbortSignal }) => unknown
type Limit = { readonly handlerTimeoutMs?: number }

const STARTS = {
  item: (app, work, limit) => app.queue('q', { backoffMs: () => 1 }).consume(work, limit),
  leader: (app, work) => app.lead('x', work),
  lock: (app, work, limit) => app.lock('x', work, { waitMs: 900_000, ...limit }),
  once: (app, work, limit) => app.once('x', work, limit),
  permit: (app, work, limit) => app.semaphore('x', { limit: 1 }).using(work, limit),
  // The other instance writes, so that a reader keeps it waiting.
  'read lock': (app, work, limit) =>
    app
      .rwLock('r')
      [app.instance === 'a' ? 'read' : 'write'].using(work, { waitMs: 900_000, ...limit }),
  'write lock': (app, work, limit) =>
    app.rwLock('w').write.using(work, { waitMs: 900_000, ...limit }),
  'downgraded lock': (app, work, limit) =>
    app
      .rwLock('d')
      .write.using(async (lock) => work(await lock.downgrade()), { waitMs: 900_000, ...limit }),
  tick: (app, work, limit) => app.schedule('x', '* * * * * *', work, limit),
} satisfies Record<string, (app: Coordinator, work: Work, limit: Limit) => unknown>
type Kind = keyof typeof STARTS
const KINDS = Object.keys(STARTS) as Kind[]

/** `obeys` and `throws` need a second to stop. `ignores` returns 40 s after the event. */
const BEHAVIORS = ['obeys', 'throws', 'ignores', 'hangs'] as const
type Behavior = (typeof BEHAVIORS)[number]

/** Seconds after the event, from the earliest to the latest. */
type Span = readonly [number, number]
const NEVER: Span = [Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY]
const about = (seconds: number): Span => [seconds - 0.1, seconds + 2.2]

interface Expected {
  readonly aborts: Span
  /** When the work starts again, on either instance. */
  readonly movesOn: Span
  /** How a call to `lock`, `using` or `once` ends. */
  readonly call: string
}

const stops = (behavior: Behavior) => behavior === 'obeys' || behavior === 'throws'
const afterLoss = (behavior: Behavior) =>
  ({ throws: 'own', hangs: 'pending' })[behavior as string] ?? 'lost'

const EVENTS = {
  'a time limit': (kind, behavior) => ({
    aborts: about(0),
    movesOn: about(stops(behavior) ? 1 : kind === 'leader' ? 25 : 5),
    call: 'deadline-exceeded',
  }),
  'a loss': (_, behavior) => ({ aborts: about(0), movesOn: [0, 5], call: afterLoss(behavior) }),
  'an outage of 15 s': (kind, behavior) => ({
    aborts: [5, 9],
    movesOn: stops(behavior)
      ? [15, 30]
      : kind === 'leader' && behavior === 'hangs'
        ? [30, 35]
        : behavior === 'ignores' && kind !== 'item' && kind !== 'once'
          ? [39.9, 47]
          : NEVER,
    call: behavior === 'ignores' && kind === 'once' ? 'returned' : afterLoss(behavior),
  }),
  'a block of 25 s': (kind, behavior) => ({
    aborts: NEVER,
    // An item and `once` are then done, and a leader goes on leading.
    movesOn: behavior === 'ignores' && /lock|permit|tick/.test(kind) ? about(40) : NEVER,
    call: behavior === 'ignores' ? 'returned' : 'pending',
  }),
  closing: (kind, behavior) => {
    // Leaders resign after the items and ticks have had their time.
    const aborts = /lock|once|permit/.test(kind) ? 22.5 : 20
    return {
      aborts: about(aborts),
      movesOn: about(stops(behavior) ? aborts + 1 : 24),
      call: afterLoss(behavior),
    }
  },
} satisfies Record<string, (kind: Kind, behavior: Behavior) => Expected>
type Event = keyof typeof EVENTS

async function cause(
  event: Event,
  a: ReturnType<typeof sim.createInstance>,
  leader: LeaderSelector,
) {
  const { members } = sim
  // A leader has no time limit, but its selector's close() sets one.
  if (event === 'a time limit') leader.close().catch(() => {})
  else if (event === 'closing') void a.app.close()
  else if (event === 'a block of 25 s') await sim.block(a.worker, 25_000)
  else if (event === 'a loss') {
    const { client } = sim.worker('operator')
    const { leaseId } = (await sim.settle(a.app.lockHolder('x')))!
    await sim.settle(client.lease.revoke(leaseId))
  } else {
    await members.kill(members.machines[0]!)
    await sim.run(15_000)
    await members.boot(members.machines[0]!)
  }
}

describe.each(Object.keys(EVENTS) as Event[])('in %s', (event) => {
  test.each(BEHAVIORS)('a callback that %s', async (behavior) => {
    const [a, b] = [sim.createInstance('a'), sim.createInstance('b')]
    const eventMs = sim.now + 10_000
    const never = Number.POSITIVE_INFINITY
    const seen = new Map<Kind, { aborts: number; movesOn: number; call: string }>()
    const getSeconds = () => (sim.now - eventMs) / 1_000
    const createWork =
      (kind: Kind): Work =>
      async (handle) => {
        const known = seen.get(kind)
        if (known) known.movesOn = Math.min(known.movesOn, getSeconds())
        if (known) return
        const record = { aborts: never, movesOn: never, call: 'pending' }
        seen.set(kind, record)
        if (behavior === 'ignores') return a.sleep(eventMs + 40_000 - sim.now)
        await waitForAbort(handle.signal)
        record.aborts = getSeconds()
        await (behavior === 'hangs' ? new Promise(() => {}) : a.sleep(1_000))
        if (behavior === 'throws') throw Object.assign(new Error('no'), { code: 'own' })
      }
    const start = (app: Coordinator, kind: Kind, limit: Limit = {}) =>
      STARTS[kind](app, createWork(kind), limit)
    const limit = event === 'a time limit' ? { handlerTimeoutMs: 10_000 } : {}
    const started = KINDS.map((kind) => start(a.app, kind, limit))
    for (const [i, kind] of KINDS.entries())
      Promise.resolve(started[i])
        .then(
          () => 'returned',
          ({ code }) => code,
        )
        .then((call) => seen.has(kind) && Object.assign(seen.get(kind)!, { call }))
    await sim.settle(a.app.queue('q').enqueue(1))
    await sim.until('all callbacks', () => seen.size === KINDS.length)
    for (const kind of KINDS) Promise.resolve(start(b.app, kind)).catch(() => {})
    await sim.run(eventMs - sim.now)
    await cause(event, a, started[KINDS.indexOf('leader')] as LeaderSelector)
    await sim.run(eventMs + 60_000 - sim.now)

    const wrong = KINDS.flatMap((kind) => {
      const [expected, actual] = [EVENTS[event](kind, behavior) as Expected, seen.get(kind)!]
      const isWithin = (name: 'aborts' | 'movesOn') =>
        actual[name] >= expected[name][0] && actual[name] <= expected[name][1]
      const isRight =
        isWithin('movesOn') &&
        (behavior === 'ignores' || isWithin('aborts')) &&
        (!/lock|permit|once/.test(kind) || actual.call === expected.call)
      return isRight ? [] : [{ kind, expected, actual }]
    })
    expect(wrong).toEqual([])
  })
})

describe.each(['a coordinator', 'a selector'])('the leader of %s', (what) => {
  /** Leads in batches of `batchMs`, and looks at its signal between them. */
  async function lead(name: string, batchMs: number) {
    const { app, sleep } = sim.createInstance(name)
    const startsMs: number[] = []
    const seen = { running: 0 }
    const work: Work = async ({ signal }) => {
      startsMs.push(sim.now)
      seen.running++
      await waitForAbort(signal)
      await sleep(batchMs)
      seen.running--
    }
    const isOwned = what === 'a coordinator'
    const selector = isOwned ? app.lead('x', work) : new LeaderSelector(app.client, 'x')
    if (!isOwned) selector.start(work)
    await sim.run(500)
    return { startsMs, seen, selector, close: () => (isOwned ? app : selector).close() }
  }

  async function revoke({ selector }: { selector: LeaderSelector }) {
    const { key } = (await sim.settle(selector.leader()))!
    const { client } = sim.worker('operator')
    await sim.settle(client.lease.revoke(BigInt(`0x${key.split('/').at(-1)}`)))
  }

  test('finishes a long batch when it closes, before the next one starts', async () => {
    const [a, b] = [await lead('a', 20_000), await lead('b', 0)]
    const closed = a.close()
    await sim.run(19_900)
    expect(b.startsMs).toEqual([])
    expect(await sim.time(closed)).toBeLessThan(1_000)
    await sim.run(500)
    expect([a.seen.running, b.startsMs.length, sim.logged]).toEqual([0, 1, []])
  })

  test.each([2_000, 7_000])('finishes it also if it closes %i ms after a loss', async (ms) => {
    const a = await lead('a', 20_000)
    await revoke(a)
    await sim.run(ms)
    await sim.settle(a.close())
    expect(a.seen.running).toBe(0)
  })

  test.each([
    [20_000, 20],
    [900_000, 25],
  ])('with a batch of %i ms starts again %i s after a loss', async (batchMs, seconds) => {
    const a = await lead('a', batchMs)
    await revoke(a)
    await sim.until('the loss', () => !a.selector.leads)
    const lostMs = sim.now
    await sim.until('the second term', () => a.startsMs.length === 2, 40_000)
    expect(Math.round((a.startsMs[1]! - lostMs) / 1_000)).toBe(seconds)
  })
})

test('a leader can take locks for as long as closing waits for it', async () => {
  const { app, sleep } = sim.createInstance('a')
  let result: unknown
  const selector = app.lead('x', async ({ signal }) => {
    await waitForAbort(signal)
    await sleep(15_000)
    result = await app.lock('y', () => 'locked')
  })
  await sim.until('the leader', () => selector.leads)
  await sim.settle(app.close())
  expect(result).toBe('locked')
})
