/** Whoever calls `close()`, and however, it waits for the caller, and no time limit moves. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { SeededRandom } from '../../../test/support/random.js'
import { CoordinatorSimulation } from '../../../test/support/simulated-cluster/coordinator-simulation.js'
import { type Coordinator, Cron, LeaderSelector, Queue } from '../../index.js'
import { waitForAbort } from '../retry/abort.js'

let sim: CoordinatorSimulation

beforeEach(async () => {
  sim = await CoordinatorSimulation.start(1)
})
afterEach(() => sim.stop())

type Work = (handle?: { readonly signal: AbortSignal }) => Promise<void>
type Close = () => Promise<unknown>
type Start = (app: Coordinator, name: string, work: Work, limit: Limit) => Promise<unknown>
type Limit = { readonly handlerTimeoutMs?: number }

const ADVICE = 'must not await its own close()'
/** The time that requests and rounding may add to a limit, in milliseconds. */
const SLACK_MS = 100
const soon = ({ client }: Coordinator) => new Date(client.clock.wall() + 300)

/** The callbacks that take `handlerTimeoutMs`. */
const LIMITED: Record<string, Start> = {
  item: (app, name, work, limit) => {
    app.queue(name, { attemptsMax: 1 }).consume(work, limit)
    return app.queue(name).enqueue(1)
  },
  job: (app, name, work, limit) => app.schedule(name, soon(app), work, limit),
  lock: (app, ...rest) => app.lock(...rest),
  reader: (app, name, ...rest) => app.rwLock(name).read.using(...rest),
  writer: (app, name, ...rest) => app.rwLock(name).write.using(...rest),
  permit: (app, name, ...rest) => app.semaphore(name, { limit: 1 }).using(...rest),
  once: (app, ...rest) => app.once(...rest),
}

const CALLERS: Record<string, Start> = {
  ...LIMITED,
  outside: (_app, _name, work) => work(),
  leader: async (app, name, work) => app.lead(name, work),
  message: async (app, name, work) => {
    await app.topic(name).listen((_, signal) => work({ signal }))
    return app.topic(name).publish(1)
  },
  listener: (app, name, work) => {
    app
      .queue(name)
      .consume(() => {})
      .on('acked', () => work())
    return app.queue(name).enqueue(1)
  },
  'lock in an item': (app, name, work, limit) =>
    LIMITED.item!(app, name, () => app.lock(name, work, limit), {}),
}

/** The forms that return a promise make the caller wait. */
const FORMS: Record<string, (close: Close) => Promise<unknown> | undefined> = {
  await: (close) => close(),
  'await in a wrapper': async (close) => await (async () => await close())(),
  'await twice': (close) => Promise.all([close(), close()]),
  'await with then': (close) => close().then(() => {}),
  void: (close) => void close(),
  'void twice': (close) => void [close(), close()],
  'void with then': (close) => void close().then(() => {}),
  'void with catch': (close) => void close().catch(() => {}),
  'void with finally': (close) => void close().finally(() => {}),
  'void in a wrapper': (close) => void (async () => await close())(),
}

const PAIRS = Object.keys(CALLERS).flatMap((who) => Object.keys(FORMS).map((how) => [who, how]))

test.each(PAIRS.map(([who, how], seed) => ({ who: who!, how: how!, seed })))(
  'a coordinator keeps its limits: $who, $how, seed $seed',
  async ({ who, how, seed }) => {
    const random = new SeededRandom(seed)
    const between = (min: number, max: number) => Math.floor(min + random.next() * (max - min))
    const closeTimeoutMs = between(8_000, 25_000)
    const handlerTimeoutMs = between(2_000, 3_500)
    const workMs = between(0, 3_000)
    const startOther = Object.values(LIMITED)[between(0, Object.keys(LIMITED).length)]!
    const isLimited = who in LIMITED && random.next() < 0.5
    const isFramework = random.next() < 0.3
    const { app, sleep } = sim.createInstance('a', { closeTimeoutMs })
    const abortedAfterMs: Record<string, number> = {}
    const timeAbort = async (name: string, signal: AbortSignal) => {
      const startMs = sim.now
      await waitForAbort(signal)
      abortedAfterMs[name] = sim.now - startMs
    }
    const at = { called: Number.NaN, closed: Number.NaN, returned: Number.NaN }
    let isWaiting = false
    const close = () => (isFramework ? app.drain().then(() => app.close()) : app.close())
    const work: Work = async (handle) => {
      if (handle) void timeAbort('caller', handle.signal)
      await sleep(1_000)
      at.called = sim.now
      const waiting = FORMS[how]!(close)
      isWaiting = waiting !== undefined && who !== 'outside'
      await (waiting ?? sleep(workMs))
      at.returned = sim.now
    }
    const hang: Work = (handle) => timeAbort('other', handle!.signal)
    startOther(app, 'other', hang, { handlerTimeoutMs }).catch(() => {})
    CALLERS[who]!(app, 'caller', work, isLimited ? { handlerTimeoutMs: 4_200 } : {}).catch(() => {})

    await sim.until('the call', () => app.closed)
    await sim.settle(close().then(() => (at.closed = sim.now)))
    await sim.run(SLACK_MS)

    expect(at.closed - at.called).toBeLessThanOrEqual(closeTimeoutMs)
    expect(Math.abs(abortedAfterMs.other! - handlerTimeoutMs)).toBeLessThan(SLACK_MS)
    if (who !== 'outside' && !isWaiting) expect(at.returned).toBeLessThanOrEqual(at.closed)
    expect(sim.logged.some((line) => line.includes(ADVICE)) || (isWaiting && isLimited)).toBe(
      isWaiting,
    )
    if (isWaiting && who !== 'listener')
      expect(abortedAfterMs.caller).toBeLessThan(
        isLimited ? 4_200 + SLACK_MS : 1_000 + closeTimeoutMs,
      )
  },
)

/** Each starts a recipe whose callbacks have 2 s when it closes, and returns its `close()`. */
const STANDALONE: Record<string, (app: Coordinator, work: Work) => Promise<Close>> = {
  consumer: async ({ client }, work) => {
    const queue = new Queue(client, 'q')
    await queue.enqueue(1)
    const consumer = queue.consume(work)
    return () => consumer.close({ drainMs: 2_000 })
  },
  queue: async ({ client }, work) => {
    const queue = new Queue(client, 'q')
    await queue.enqueue(1)
    queue.consume(work)
    return () => queue.close({ drainMs: 2_000 })
  },
  cron: async ({ client }, work) => {
    const cron = new Cron(client, 'g')
    cron.handle('j', work)
    await cron.put({ name: 'j', schedule: '0 0 1 6 *' })
    await cron.start()
    await cron.trigger('j')
    return () => cron.close({ drainMs: 2_000 })
  },
  selector: async ({ client }, work) => {
    const selector = new LeaderSelector(client, 'l', { stopTimeoutMs: 2_000 })
    selector.start(work)
    return () => selector.close().catch(() => {})
  },
}

test.each(Object.keys(STANDALONE).flatMap((what) => Object.keys(FORMS).map((how) => [what, how])))(
  'a %s aborts a callback that closes it on time: %s',
  async (what, how) => {
    const { app, sleep } = sim.createInstance('a')
    const afterMs = { aborted: Number.NaN, closed: Number.NaN }
    const work: Work = async (handle) => {
      await sleep(1_000)
      const startMs = sim.now
      void waitForAbort(handle!.signal).then(() => (afterMs.aborted = sim.now - startMs))
      const waiting = FORMS[how]!(close)
      void close().then(() => (afterMs.closed = sim.now - startMs))
      await (waiting ?? new Promise(() => {}))
    }
    const close = await sim.settle(STANDALONE[what]!(app, work))
    await sim.run(15_000)
    expect(afterMs.aborted).toBeLessThan(2_000 + SLACK_MS)
    // A handler has another 5 s to stop.
    expect(afterMs.closed).toBeLessThan((what === 'selector' ? 2_000 : 7_000) + SLACK_MS)
    expect(sim.logged).toContainEqual(expect.stringContaining(ADVICE))
  },
)

test('a framework can use locks in its shutdown although a leader never returns', async () => {
  const { app, sleep } = sim.createInstance('a')
  const selector = app.lead('x', ({ signal }) => waitForAbort(signal).then(() => sleep(60_000)))
  await sim.until('the leader', () => selector.leads)
  const shutDown = async () => {
    await app.drain()
    await sleep(15_000)
    return app.lock('y', () => 'locked')
  }
  expect(await sim.settle(shutDown())).toBe('locked')
})
