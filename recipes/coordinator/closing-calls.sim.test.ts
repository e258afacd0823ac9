/** Closing waits for pending calls and async listeners, on a simulated cluster. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'
import { type Coordinator, Counter, Cron, Latch, Queue, Sequence, stm } from '../index.js'

let sim: CoordinatorSimulation

beforeEach(async () => {
  sim = await CoordinatorSimulation.start()
})
afterEach(() => sim.stop())

const RATE = { limit: 1, intervalMs: 600_000 }
const outcomeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'done',
    ({ code }) => code,
  )
/** Also closes the client, as a coordinator does with its own. */
const close = (app: Coordinator) => sim.time(app.close().then(() => app.client.close()))

function createDistant() {
  const instance = sim.createInstance('a')
  instance.worker.link.distanceMs = 20
  return instance
}

const CALLS: Record<string, (app: Coordinator) => Promise<unknown>> = {
  enqueue: (app) => app.queue('q').enqueue(1),
  'enqueue with room': (app) => app.queue('q', { lengthMax: 5 }).enqueue(1, { whenFull: 'wait' }),
  enqueueMany: (app) => app.queue('q').enqueueMany(Array(1_100).fill({ value: 1 })),
  upsert: (app) => app.queue('q').upsert('a', 1),
  'a chain of calls': async (app) => app.queue('q').cancel(await app.queue('q').enqueue(1)),
  requeueAll: (app) => app.queue('q').dead.requeueAll(),
  publish: (app) => app.topic('t').publish(1),
  'cursor.ack': (app) => app.topic('t').cursor('c').ack({ revision: 1 }),
  'config.update': (app) => app.config('c', { default: 1 }).update((n) => n + 1),
  'limiter.acquire': (app) => app.limiter('l', RATE).acquire(),
  'limiter.tryAcquire': (app) => app.limiter('l', RATE).tryAcquire(),
  'semaphore.setLimit': (app) => app.semaphore('s').setLimit(2),
  'semaphore.using': (app) => app.semaphore('s', { limit: 1 }).using(() => {}),
  lock: (app) => app.lock('l', () => app.queue('q').enqueue(1)),
  once: (app) => app.once('o', () => 1),
  'cron.pause': (app) => new Cron(app.client, 'g').pause(),
  'counter.add': (app) => new Counter(app.client, 'c').add(1),
  'sequence.next': (app) => new Sequence(app.client, 's').next(),
  'latch.countDown': (app) => new Latch(app.client, 'l', 2).countDown({ id: 'a' }),
  stm: (app) => stm(app.client, (tx) => tx.put('k', 'v')),
}

test.each(Object.keys(CALLS))('close() finishes %s', async (name) => {
  const { app } = createDistant()
  const call = outcomeOf(CALLS[name]!(app))
  await close(app)
  expect([await sim.settle(call), sim.logged]).toEqual(['done', []])
})

test('calls that wait for others, and a loop of calls, do not hold up close()', async () => {
  const other = sim.createInstance('b').app
  const { app } = createDistant()
  const take = (one: Coordinator) => [
    one.lock('l'),
    one.semaphore('s', { limit: 1 }).acquire(),
    one.limiter('l', RATE).acquire(),
    one.queue('full', { lengthMax: 1 }).enqueue(1, { whenFull: 'wait' }),
  ]
  void other.once('o', () => new Promise(() => {}))
  await sim.settle(Promise.all(take(other)))
  const loop = async () => {
    for (;;) await app.topic('t').publish(1)
  }
  const waits = [app.once('o', () => {}), app.queue('q').run(1), app.queue('empty').receive()]
  const calls = [...take(app), ...waits, loop()].map(outcomeOf)
  expect(await close(app)).toBeLessThan(2_000)
  expect(await sim.settle(Promise.all(calls))).not.toContain('done')
})

const LISTENERS: Record<string, (app: Coordinator, listener: () => Promise<void>) => unknown> = {
  consumer: (app, listener) => {
    app
      .queue('q')
      .consume(() => {})
      .on('acked', listener)
    return app.queue('q').enqueue(1)
  },
  cron: async (app, listener) =>
    (await app.schedule('j', '0 0 1 6 *', () => {})).on('finished', listener).trigger('j'),
  config: (app, listener) =>
    app
      .config('c', { default: 1 })
      .on('change', listener)
      .update(() => 2),
  leader: (app, listener) => app.lead('l', () => {}).on('elected', listener),
}

async function startListener(name: string, app: Coordinator, work: () => Promise<unknown>) {
  const state = { isStarted: false, isDone: false }
  LISTENERS[name]!(app, async () => {
    state.isStarted = true
    await work()
    state.isDone = true
  })
  await sim.until('the listener runs', () => state.isStarted)
  return state
}

test.each(Object.keys(LISTENERS))('closing waits for a %s listener and its calls', async (name) => {
  const { app, sleep } = createDistant()
  let call: Promise<string> | undefined
  const state = await startListener(name, app, async () => {
    await sleep(6_000)
    await app.lock('l', () => {})
    call = outcomeOf(app.queue('audit').upsert('a', 1))
  })
  // NestJS destroys its providers at this point.
  await sim.settle(app.drain())
  expect(state.isDone).toBe(true)
  await close(app)
  expect([await sim.settle(call!), sim.logged]).toEqual(['done', []])
})

test.each(Object.keys(LISTENERS))('close() waits for a %s listener that calls it', async (name) => {
  const { app, sleep } = createDistant()
  const state = await startListener(name, app, async () => {
    await sleep(100)
    void app.close()
    await sleep(6_000)
  })
  await sim.run(200)
  await sim.settle(app.close())
  expect([state.isDone, sim.logged]).toEqual([true, []])
})

test('a listener that hangs is named, and closing keeps its limit', async () => {
  const { app } = sim.createInstance('a', { closeTimeoutMs: 4_000 })
  await startListener('config', app, () => new Promise(() => {}))
  expect(await sim.time(app.drain().then(() => app.close()))).toBeLessThanOrEqual(4_000)
  expect(sim.logged).toEqual([expect.stringContaining("a listener of 'conclave/config/orders/c'")])
})

test('without a coordinator, a queue waits for its calls, acknowledgements and listeners', async () => {
  const { worker, sleep } = createDistant()
  const queue = new Queue(worker.client, 'q')
  await sim.settle(queue.enqueueMany([{ value: 1 }, { value: 2 }]))
  const item = await sim.settle(queue.receive())
  const calls: Promise<string>[] = []
  let isAcked = false
  queue
    .consume(() => {})
    .on('acked', async () => {
      isAcked = true
      await sleep(5_000)
      calls.push(outcomeOf(queue.upsert('a', 3)), outcomeOf(item.ack()))
    })
  await sim.until('the listener runs', () => isAcked)
  await sim.settle(queue.close().then(() => worker.client.close()))
  expect(await sim.settle(Promise.all(calls))).toEqual(['done', 'done'])
})

test('without a coordinator, a cron group waits for its calls', async () => {
  const { client } = createDistant().worker
  const cron = new Cron(client, 'g')
  const calls = [cron.put({ name: 'j', schedule: '0 0 1 6 *' }), cron.trigger('j')].map(outcomeOf)
  await sim.settle(cron.close().then(() => client.close()))
  expect(await sim.settle(Promise.all(calls))).toEqual(['done', 'done'])
})
