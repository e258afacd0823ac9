/** `close()` waits for what a program holds without a callback. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'
import { waitForAbort } from '../core/retry/abort.js'
import { type Coordinator, Queue } from '../index.js'

let sim: CoordinatorSimulation

beforeEach(async () => {
  sim = await CoordinatorSimulation.start(1)
})
afterEach(() => sim.stop())

interface Held {
  readonly signal: AbortSignal
  release(): Promise<void>
}

const WAIT = { waitMs: 60_000 }

async function receive(queue: Queue) {
  await queue.enqueue(1, { id: 'i' })
  return queue.receive(WAIT)
}

describe.each<[string, (app: Coordinator) => Promise<Held>, string]>([
  ['a lock', (app) => app.lock('x', WAIT), "the lock 'conclave/locks/orders/x'"],
  ['a write lock', (app) => app.rwLock('x').write.acquire(WAIT), 'the lock'],
  [
    'a downgraded lock',
    (app) => app.rwLock('x').write.using((lock) => lock.downgrade(), WAIT),
    'the lock',
  ],
  ['a permit', (app) => app.semaphore('x', { limit: 1 }).acquire(WAIT), 'a permit'],
  ['an item', (app) => receive(app.queue('x')), 'the item i in the queue'],
])('with %s', (_, take, name) => {
  async function hold() {
    const [a, b] = [sim.createInstance('a'), sim.createInstance('b')]
    const held = await sim.settle(take(a.app))
    const compete = () => take(b.app).then(() => sim.now)
    return { ...a, held, compete }
  }

  test('nobody else gets it before its release, and closing ends soon after', async () => {
    const { app, held, sleep, compete } = await hold()
    const closing = app.close()
    const taken = sleep(1_000).then(compete)
    await sim.run(15_000)
    const releasedMs = sim.now
    expect(await sim.time(held.release().then(() => closing))).toBeLessThan(1_000)
    expect(await sim.settle(taken)).toBeGreaterThanOrEqual(releasedMs)
    expect([held.signal.aborted, sim.logged]).toEqual([false, []])
  })

  test('its signal aborts 5 s before the limit, and it stays held until the last second', async () => {
    const { app, held, sleep, compete } = await hold()
    const startMs = sim.now
    const closed = app.close().then(() => sim.now)
    const taken = sleep(1_000).then(compete)
    expect(Math.round(await sim.time(waitForAbort(held.signal)))).toBe(20_000)
    expect(sim.logged).toEqual([expect.stringContaining(name)])
    expect(Math.round((await sim.settle(taken)) - startMs)).toBeGreaterThanOrEqual(24_000)
    expect((await sim.settle(closed)) - startMs).toBeLessThanOrEqual(25_000)
  })

  test('a leader that holds it is aborted first', async () => {
    const { app, sleep } = sim.createInstance('a')
    let held: Held | undefined
    app.lead('leader', async ({ signal }) => {
      held = await take(app)
      await waitForAbort(signal)
      await held.release()
    })
    await sim.until('the hold', () => held !== undefined)
    expect(await sim.time(sleep(1).then(() => app.close()))).toBeLessThan(1_000)
    expect(sim.logged).toEqual([])
  })

  test('its holder can still take a lock', async () => {
    const { app, held } = await hold()
    const closing = app.close()
    await sim.run(5_000)
    expect(await sim.settle(app.lock('other', () => 7))).toBe(7)
    expect(await sim.time(held.release().then(() => closing))).toBeLessThan(1_000)
  })

  test('closing does not wait once it is lost', async () => {
    const { app, worker } = await hold()
    sim.cut(worker)
    await sim.run(20_000)
    sim.heal()
    await sim.run(10_000)
    expect(await sim.time(app.close())).toBeLessThan(1_000)
  })
})

describe.each<[string, (app: Coordinator) => [Queue, { close(): Promise<void> }]]>([
  ['a coordinator', (app) => [app.queue('x'), app]],
  ["a coordinator's queue", (app) => [app.queue('x'), app.queue('x')]],
  [
    'a queue',
    (app) => {
      const queue = new Queue(app.client, 'x')
      return [queue, queue]
    },
  ],
])('closing %s', (_, open) => {
  test('lets loops finish their items, and gives them no more', async () => {
    const { app, sleep } = sim.createInstance('a')
    const [queue, closable] = open(app)
    for (let i = 0; i < 20; i++) await sim.settle(queue.enqueue(i))
    const counts = { started: 0, acked: 0 }
    const loop = async (workMs: number) => {
      for (; ; counts.acked++) {
        const item = await queue.receive()
        counts.started++
        await sleep(workMs)
        await item.ack()
      }
    }
    const errors = [1_000, 3_000, 4_000].map((ms) => loop(ms).catch(({ code }) => code))
    await sim.run(500)
    expect(await sim.time(closable.close())).toBeLessThan(5_000)
    expect(await sim.settle(Promise.all(errors))).toEqual(['closed', 'closed', 'closed'])
    expect([counts, sim.logged]).toEqual([{ started: 3, acked: 3 }, []])
  })
})

test('a queue aborts an item after drainMs, and returns it 5 s later without counting the attempt', async () => {
  const [a, b] = [sim.createInstance('a'), sim.createInstance('b')]
  const queue = new Queue(a.app.client, 'x')
  const { signal } = await sim.settle(receive(queue))
  const closing = queue.close({ drainMs: 2_000 })
  expect(Math.round(await sim.time(waitForAbort(signal)))).toBe(2_000)
  expect(signal.reason).toMatchObject({ code: 'cancelled', willRunAgain: true })
  expect(sim.logged).toEqual([expect.stringMatching(/the item i in the queue 'x'.*drainMs/)])
  expect(Math.round((await sim.time(closing)) / 1_000)).toBe(5)
  expect((await sim.settle(new Queue(b.app.client, 'x').receive())).attempt).toBe(1)
})

test.each<[string, (app: Coordinator) => Promise<Held>]>([
  ['a lock', (app) => app.lock('x', WAIT)],
  ['a permit', (app) => app.semaphore('x', { limit: 1 }).acquire(WAIT)],
])('an item counts only if its handler has not read the signal of %s', async (_, take) => {
  for (const readsSignal of [true, false]) {
    const { app, sleep } = sim.createInstance(`a-${readsSignal}`)
    const name = `mails-${readsSignal}`
    await sim.settle(app.queue(name).enqueue(1))
    app.queue(name).consume(async (_item) => {
      const held = await take(app)
      await sleep(23_000, readsSignal ? held.signal : undefined)
      await held.release()
    })
    await sim.run(1_000)
    await sim.settle(app.close())
    const queue = sim.createInstance(`b-${readsSignal}`).app.queue(name)
    expect(await sim.settle(queue.length())).toBe(readsSignal ? 1 : 0)
  }
})

test('after a signal, a start that needs its job goes on only when the running item has ended', async () => {
  const { app, sleep } = sim.createInstance('a')
  const events: string[] = []
  await sim.settle(app.queue('mails').enqueue(1))
  app.queue('mails').consume((_item) => sleep(3_000).then(() => void events.push('item')))
  await sim.run(1_000)
  // With a listener of the program's own, the process does not exit.
  process.once('SIGTERM', () => {})
  app.closeOnSignals()
  process.emit('SIGTERM', 'SIGTERM')
  const start = app.schedule('report', '@daily', () => {}).then((cron) => cron.trigger('report'))
  await sim.settle(start.catch(() => events.push('error')))
  expect(events).toEqual(['item', 'error'])
})
