/** Work whose callback ignores its signal stays with a slow process, and leaves a dead one. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'
import {
  type Coordinator,
  type CoordinatorOptions,
  MultiLock,
  Mutex,
  type QueueItem,
  RWLock,
  Session,
  WorkerIds,
} from '../index.js'

let sim: CoordinatorSimulation

beforeEach(async () => {
  sim = await CoordinatorSimulation.start(3)
})
afterEach(() => sim.stop())

type Callback = (run: { readonly signal: AbortSignal }) => unknown

const STARTS = {
  item: (app, work) => app.queue('q', { attemptsMax: 2 }).consume((_, signal) => work({ signal })),
  leader: (app, work) => app.lead('x', work, { stopTimeoutMs: 900_000 }),
  lock: (app, work) => app.lock('x', work, { waitMs: 900_000 }),
  once: (app, work) => app.once('x', work),
  permit: (app, work) => app.semaphore('x', { limit: 1 }).using(work),
  tick: (app, work) => app.schedule('x', '* * * * * *', work),
} satisfies Record<string, (app: Coordinator, work: Callback) => unknown>
type Kind = keyof typeof STARTS
const KINDS = Object.keys(STARTS) as Kind[]

/** Instance a runs one of each kind until the test ends it, and b waits for the same work. */
async function startPair(options: Partial<CoordinatorOptions> = {}) {
  const [a, b] = [sim.createInstance('a', options), sim.createInstance('b', options)]
  const runs = new Map<Kind, { signal: AbortSignal; end(): void }>()
  const repeated = new Set<Kind>()
  const start = (app: Coordinator) => {
    for (const kind of KINDS) {
      const work: Callback = ({ signal }) =>
        runs.has(kind)
          ? void repeated.add(kind)
          : new Promise<void>((end) => runs.set(kind, { signal, end }))
      Promise.resolve(STARTS[kind](app, work)).catch(() => {})
    }
  }
  start(a.app)
  await sim.settle(a.app.queue('q').enqueue(1, { id: 'first' }))
  await sim.until('all callbacks', () => runs.size === KINDS.length)
  start(b.app)
  await sim.run(3_000)
  return {
    ...a,
    other: b.app,
    listRepeated: () => [...repeated].sort(),
    listReasons: () => KINDS.map((kind) => runs.get(kind)!.signal.reason),
    listLossCauses: () => KINDS.map((kind) => runs.get(kind)!.signal.reason?.lossCause),
    listAborted: () => KINDS.filter((kind) => runs.get(kind)!.signal.aborted),
    end: (...kinds: Kind[]) => kinds.map((kind) => runs.get(kind)!.end()),
  }
}

/** Kills all members, and starts them again after `ms`. */
async function takeStoreDown(ms: number, meanwhile = () => {}): Promise<void> {
  const { members } = sim
  for (const machine of members.machines) await members.kill(machine)
  await sim.run(ms)
  meanwhile()
  for (const machine of members.machines) await members.boot(machine)
  await sim.run(25_000)
}

test.each([
  [12_000, 'open'],
  [30_000, 'open'],
  [12_000, 'closing'],
  [16_000, 'closing'],
])('an outage of %i ms costs a returned item no attempt, if its queue is %s', async (ms, state) => {
  const [a, b] = [sim.createInstance('a'), sim.createInstance('b')]
  const queue = a.app.queue('q')
  const ends: (() => void)[] = []
  const attempts: number[] = []
  const handle = ({ attempt }: QueueItem, _signal: AbortSignal) =>
    ends.length < 2 ? new Promise<void>((end) => ends.push(end)) : void attempts.push(attempt)
  queue.consume(handle, { concurrency: 2 })
  await sim.settle(queue.enqueueMany([{ value: 1 }, { value: 2 }]))
  await sim.until('both handlers', () => ends.length === 2)
  b.app.queue('q').consume(handle)
  await sim.run(1_000)
  // The second handler keeps the worker's key, so the worker itself returns the first item.
  a.app.client.clock.after(10_000, () => {
    ends[0]!()
    if (state === 'closing') void queue.close({ drainMs: 0 })
  })
  await takeStoreDown(ms)
  expect(attempts[0]).toBe(1)
  for (const end of ends) end()
})

describe('a blocked event loop', () => {
  test('loses nothing but the registration, and is logged', async () => {
    const a = await startPair()
    await sim.settle(a.app.register({ address: '10.0.0.7', port: 80 }))
    a.worker.clock.block()
    await sim.run(55_000)
    expect((await sim.keys()).filter((key) => key.includes('/services/'))).toEqual([])
    a.worker.clock.unblock()
    await sim.run(15_000)
    expect([a.listAborted(), a.listRepeated()]).toEqual([[], []])
    expect(sim.logged.join()).toMatch(/blocked for 5\d.* s\. This process has kept its work/)
  })

  test.each([
    [{}, 80_000, KINDS],
    [{ ttlSeconds: 9 }, 20_000, KINDS],
    [{ ttlSeconds: 10 }, 20_000, []],
    [{ ttlSeconds: 30 }, 59_000, []],
    [{ ttlSeconds: 5, blockedMsMax: 30_000 }, 29_000, []],
  ])('with %j, loses in %i ms: %j', async (options, ms, lost) => {
    const a = await startPair(options)
    await sim.block(a.worker, ms)
    await sim.run(2_000)
    expect([a.listAborted(), a.listRepeated()]).toEqual([lost, lost])
    expect(/first.*blocked for .*blockedMsMax/.test(sim.logged.join('\n'))).toBe(lost.length > 0)
  })
})

test('a worker id with a quarantine survives a block, and minutes without other calls', async () => {
  const { worker } = sim.createInstance('a')
  const id = await sim.settle(
    new WorkerIds(worker.client, 'ids', { quarantineMs: 1_000 }).acquire(),
  )
  await sim.block(worker, 30_000)
  await sim.run(130_000)
  expect([id.session.alive, id.held]).toEqual([true, true])
})

test('handlers that compute one after the other in one turn each get blockedMsMax', async () => {
  const a = await startPair()
  a.worker.clock.block()
  for (const kind of ['item', 'lock', 'tick'] as const) {
    await sim.run(40_000)
    a.end(kind)
  }
  expect(a.listRepeated()).not.toContain('leader')
  await sim.until('the end of the lease', () => a.listRepeated().includes('leader'), 72_000)
})

test('a pause within blockedMsMax is not blamed on that option', async () => {
  const a = await startPair()
  a.worker.clock.pause()
  await sim.run(15_000)
  a.worker.clock.resume()
  await sim.run(1_000)
  expect(sim.logged.join('\n')).toMatch(/first.*no thread could renew.*raise ttlSeconds/)
})

test.each([6_000, 7_000, 20_000])(
  'an outage during a block of %i ms is not blamed on the block',
  async (blockMs) => {
    const a = await startPair()
    sim.cut(a.worker)
    await sim.block(a.worker, blockMs)
    await sim.run(5_000)
    expect(a.listLossCauses()).toEqual(KINDS.map(() => 'silent'))
    expect(sim.logged.join('\n')).toMatch(/first.*did not respond.*outageMsMax/)
  },
)

test.each<[string, RegExp, (a: Awaited<ReturnType<typeof startPair>>) => unknown]>([
  ['blocked', /event loop was blocked for 80 s/, (a) => sim.block(a.worker, 80_000)],
  ['silent', /cluster did not respond for 9 s/, (a) => sim.cut(a.worker)],
  [
    'removed',
    /key was deleted, or its lease was revoked/,
    async ({ other }) => {
      const { leaseId } = (await sim.settle(other.lockHolder('x')))!
      await sim.settle(other.client.lease.revoke(leaseId))
    },
  ],
])('the error of each kind of work has the cause %s of its log line', async (name, text, cause) => {
  const a = await startPair()
  await cause(a)
  await sim.until('all losses', () => a.listAborted().length === KINDS.length, 20_000)
  expect(a.listLossCauses()).toEqual(KINDS.map(() => name))
  for (const line of [...a.listReasons().map(({ message }) => message), sim.logged.join()])
    expect(line).toMatch(text)
})

describe('after an outage', () => {
  test('each piece of work goes on when its own callback ends', async () => {
    const a = await startPair()
    await takeStoreDown(45_000, () => expect(a.listAborted()).toEqual(KINDS))
    for (const [i, kind] of KINDS.entries()) {
      expect(a.listRepeated()).toEqual(KINDS.slice(0, i))
      a.end(kind)
      await sim.run(4_000)
    }
    expect(a.listRepeated()).toEqual(KINDS)
    expect(sim.logged.join('\n')).toMatch(/first.*did not respond.*outageMsMax/)
  })

  test('the work of a process that then dies goes on within the TTL', async () => {
    const a = await startPair()
    await takeStoreDown(15_000)
    sim.kill(a.worker)
    await sim.until('all work', () => a.listRepeated().length === KINDS.length, 14_000)
  })

  test('a running callback does not keep handles and places in line', async () => {
    const a = await startPair()
    await sim.settle(a.app.lock('handle'))
    const waiting = a.other.lock('handle', () => 'b', { waitMs: 900_000 })
    await sim.settle(a.other.lock('line'))
    const own = a.app.lock('line', () => 'a', { waitMs: 900_000 })
    await sim.run(500)
    await takeStoreDown(15_000)
    expect(await sim.settle(Promise.all([own, waiting]))).toEqual(['a', 'b'])
    expect(a.listRepeated()).toEqual([])
  })

  test('a running handler does not keep the other items of its worker', async () => {
    const [a, b] = [sim.createInstance('a'), sim.createInstance('b')]
    const queue = a.app.queue<string>('q', { attemptsMax: 1 })
    const ends = new Map<string, () => void>()
    const later: string[] = []
    const handle = ({ value }: QueueItem<string>, _signal: AbortSignal) =>
      ends.size < 2 ? new Promise<void>((end) => ends.set(value, end)) : later.push(value)
    await sim.settle(queue.enqueueMany(['long', 'short', 'prefetched'].map((value) => ({ value }))))
    queue.consume(handle, { concurrency: 2, prefetch: 1 })
    await sim.run(1_000)
    b.app.queue<string>('q', { attemptsMax: 1 }).consume(handle)
    await takeStoreDown(15_000)
    expect(later).toEqual(['prefetched'])
    ends.get('short')!()
    await sim.run(4_000)
    expect(later).toEqual(['prefetched', 'short'])
  })

  test('time limits still end the hold of handlers that hang', async () => {
    const starts: string[] = []
    for (const { app } of [sim.createInstance('a'), sim.createInstance('b')]) {
      const hang = (kind: string) => () => new Promise(() => starts.push(kind))
      app.queue('q').consume(hang('item'), { handlerTimeoutMs: 60_000 })
      await sim.settle(app.queue('q').enqueue(1, { id: 'one' }))
      await sim.settle(app.schedule('x', '* * * * * *', hang('tick'), { handlerTimeoutMs: 60_000 }))
    }
    await sim.run(3_000)
    await takeStoreDown(30_000)
    expect(starts).toHaveLength(2)
    await sim.run(15_000)
    expect(starts.sort()).toEqual(['item', 'item', 'tick', 'tick'])
  })

  test('the locks of a bare client stay too', async () => {
    const [a, b] = [sim.worker('a').client, sim.worker('b').client]
    const { promise, resolve } = Promise.withResolvers<void>()
    new MultiLock(a, ['m', 'n']).using(() => promise).catch(() => {})
    new RWLock(a, 'r').read.using(() => promise).catch(() => {})
    await sim.run(500)
    await takeStoreDown(15_000)
    const tryAll = () =>
      sim.settle(
        Promise.all([new Mutex(b, 'n').tryAcquire(), new RWLock(b, 'r').write.tryAcquire()]),
      )
    expect(await tryAll()).toEqual([undefined, undefined])
    resolve()
    await sim.run(500)
    expect(await tryAll()).not.toContain(undefined)
  })

  test('a callback can acquire its own lost lock again', async () => {
    const { worker, sleep } = sim.createInstance('a')
    const mutex = new Mutex(worker.client, 'm', { reentrant: true })
    let isInside = false
    const outer = mutex.using(async () => {
      await sleep(60_000)
      isInside = await mutex.using(({ held }) => held)
    })
    await sim.run(500)
    await takeStoreDown(15_000)
    expect([(await sim.failure(outer)).code, isInside]).toEqual(['lost', true])
  })

  test('a session that resumes the lease keeps its keys', async () => {
    const { worker, sleep } = sim.createInstance('a')
    const first = await sim.settle(Session.create(worker.client))
    new Mutex(first, 'm').using(() => sleep(60_000)).catch(() => {})
    await sim.run(500)
    await takeStoreDown(15_000)
    const second = await sim.settle(Session.resume(worker.client, first.id))
    const lock = await sim.settle(new Mutex(second, 'n').acquire())
    await sim.run(60_000)
    expect(lock.held).toBe(true)
  })
})

describe('outageMsMax', () => {
  const options = { outageMsMax: 60_000 }

  test.each(['during', 'after'])('work that ends %s the outage counts', async (when) => {
    const a = await startPair(options)
    await takeStoreDown(50_000, () => when === 'during' && a.end('item', 'once'))
    expect(a.listAborted()).toEqual(['leader', 'lock', 'permit'])
    a.end('item', 'once')
    await sim.run(15_000)
    expect(a.listRepeated()).toEqual([])
    expect(await sim.settle(a.other.queue('q').length())).toBe(0)
  })

  test('the loss of a lock inside a handler spends no attempt', async () => {
    const { app, sleep } = sim.createInstance('a', options)
    const done: string[] = []
    const work = (kind: string) => () =>
      app.lock(kind, () => sleep(20_000)).then(() => done.push(kind))
    const queue = app.queue('q', { attemptsMax: 1 })
    queue.consume(work('item'))
    await sim.settle(queue.enqueue(1))
    await sim.settle(
      app.schedule('x', new Date(app.client.clock.wall() + 1_000), work('tick'), {
        recover: 'rerun',
      }),
    )
    await sim.run(3_000)
    await takeStoreDown(15_000)
    await sim.run(10_000)
    expect(done.sort()).toEqual(['item', 'tick'])
  })

  test('signals abort after that time, and the work stays', async () => {
    const a = await startPair(options)
    await takeStoreDown(64_000, () => expect(a.listAborted()).toEqual(KINDS))
    expect(a.listRepeated()).toEqual([])
  })

  test('an instance that was cut off stops once it knows, and starts nothing before', async () => {
    const a = await startPair(options)
    const started: unknown[] = []
    const queue = a.app.queue('more')
    await sim.settle(queue.enqueueMany([{ value: 1 }, { value: 2 }]))
    const consumer = queue.consume(({ value }) => new Promise(() => started.push(value)), {
      prefetch: 1,
    })
    await sim.run(1_000)
    sim.cut(a.worker)
    await sim.run(20_000)
    consumer.setConcurrency(2)
    await sim.run(1_000)
    expect([started, a.listRepeated()]).toEqual([[1], KINDS])
    sim.heal()
    await sim.until('all signals', () => a.listAborted().length === KINDS.length, 10_000)
    await sim.run(1_000)
    expect(sim.logged.join('\n')).toMatch(/first.*let its lease expire.*raise ttlSeconds/)
  })
})

describe('closing', () => {
  test.each([false, true])(
    'keeps work until the last second; after an outage: %s',
    async (isLost) => {
      const a = await startPair()
      if (isLost) await takeStoreDown(15_000)
      const closed = a.app.close()
      await sim.run(23_900)
      expect([a.listAborted(), a.listRepeated()]).toEqual([KINDS, []])
      expect(await sim.time(closed)).toBeLessThan(1_100)
      await sim.run(4_000)
      expect(a.listRepeated()).toEqual(KINDS)
      expect(sim.logged.filter((line) => line.includes("'first'"))).toEqual([
        expect.stringMatching(isLost ? 'outageMsMax' : 'closeTimeoutMs'),
      ])
    },
  )

  test.each([0, 60_000])(
    'reports finished work that it could not record; outageMsMax: %i',
    async (outageMsMax) => {
      const a = await startPair({ outageMsMax, closeTimeoutMs: 4_000 })
      const closed = a.app.close()
      await sim.run(500)
      sim.cut(a.worker)
      a.end(...KINDS)
      await sim.settle(closed)
      for (const noun of ['an item', 'a tick', 'the run'])
        expect(sim.logged).toContainEqual(expect.stringMatching(`lost ${noun} .*stopped waiting`))
    },
  )

  test('frees a lock at once although it waits for a handler that holds nothing', async () => {
    const { app, sleep } = sim.createInstance('a')
    const queue = app.queue('q', { attemptsMax: 1 })
    queue.consume(() => sleep(90_000), { handlerTimeoutMs: 100 })
    await sim.settle(queue.enqueue(1))
    app.lock('x', ({ signal }) => sleep(90_000, signal)).catch(() => {})
    await sim.run(1_000)
    void app.close()
    const next = sim.createInstance('b').app.lock('x', { waitMs: 60_000 })
    expect(await sim.time(next)).toBeLessThan(22_700)
  })

  test('hands over each piece as its callback ends, and acknowledges no aborted item', async () => {
    const a = await startPair()
    const closed = a.app.close()
    await sim.run(21_000)
    a.end('leader')
    await sim.run(500)
    expect(a.listRepeated()).toEqual(['leader'])
    await sim.run(1_300)
    a.end('item', 'lock')
    await sim.run(700)
    expect(a.listRepeated()).toEqual(['item', 'leader', 'lock'])
    a.end(...KINDS)
    expect(await sim.time(closed)).toBeLessThan(100)
  })
})

describe.each(['handlerTimeoutMs', 'drainMs'])('after %s', (limit) => {
  test.each([
    [3_000, 3],
    [60_000, 6],
  ])('a handler of %i ms keeps its group for %i s', async (workMs, seconds) => {
    const [a, b] = [sim.createInstance('a'), sim.createInstance('b')]
    const queue = a.app.queue('q', { attemptsMax: 1 })
    await sim.settle(queue.enqueueMany([1, 2].map((value) => ({ value, group: 'g' }))))
    const startsMs: number[] = []
    let lateAck: unknown
    const handle = async (item: QueueItem<unknown>, _signal: AbortSignal) => {
      if (startsMs.push(sim.now) > 1) return
      await a.sleep(workMs)
      lateAck = await item.ack().catch(({ code }) => code)
    }
    const consumer = queue.consume(handle, limit === 'drainMs' ? {} : { handlerTimeoutMs: 1_000 })
    await sim.until('the handler', () => startsMs.length > 0)
    if (limit === 'drainMs') void consumer.close({ drainMs: 1_000 })
    b.app.queue('q', { attemptsMax: 1 }).consume(handle)
    await sim.run(61_000)
    expect(Math.floor((startsMs[1]! - startsMs[0]!) / 1_000)).toBe(seconds)
    expect(lateAck).toBe('not-held')
  })
})

test.each(['items', 'ticks'])('a request gets through between %s that compute', async (kind) => {
  const { app, worker } = sim.createInstance('a')
  const events: string[] = []
  let computedMs = 0
  worker.clock.now = () => sim.now + computedMs
  worker.link.distanceMs = 2
  const compute = () => {
    events.push('handler')
    computedMs += 400
    void app.client.kv.get('k').then(() => events.push('response'))
  }
  const at = new Date(worker.clock.wall() + 2_000)
  for (const name of ['a', 'b', 'c'])
    await sim.settle<unknown>(
      kind === 'items' ? app.queue('q').enqueue(name) : app.schedule(name, at, compute),
    )
  app.queue('q').consume(compute, { concurrency: 3 })
  await sim.run(5_000)
  expect(events).toEqual(Array(3).fill(['handler', 'response']).flat())
})

test('an error that a callback throws after its time limit is the cause of the failure', async () => {
  const { app, sleep } = sim.createInstance('a')
  const work = () => sleep(200).then(() => Promise.reject(new Error('rollback failed')))
  await expect(sim.settle(app.lock('a', work, { handlerTimeoutMs: 100 }))).rejects.toMatchObject({
    code: 'deadline-exceeded',
    cause: { message: 'rollback failed' },
  })
})
