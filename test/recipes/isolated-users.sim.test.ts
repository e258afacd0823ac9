/** Two services and an operator share recipes, although each user's leases are its own. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { type Coordinator, Cron, Inspector } from '../../recipes/index.js'
import { waitForAbort } from '../../recipes/internal.js'
import type { Worker } from '../support/simulated-cluster/recipe-simulation.js'
import { UsersSimulation } from '../support/simulated-cluster/users-simulation.js'

const NAMES = { queue: ['x'], topic: ['x'], shared: ['x'], sharedJobs: true }
const shared = true

let sim: UsersSimulation
let a: Coordinator
let b: Coordinator
let operator: Coordinator
let processOfA: Worker

beforeEach(async () => {
  sim = await UsersSimulation.startWithRoot()
  const first = await sim.addService('a', NAMES)
  a = first.app
  processOfA = first.worker
  b = (await sim.addService('b', NAMES)).app
  operator = (await sim.addService('operator', { write: ['conclave/'] })).app
})
afterEach(async () => {
  await sim.stop()
  expect(sim.logged.filter((line) => /permission/.test(line))).toEqual([])
})

/** Makes a call three times from each service, all at once. */
const callFromBoth = <T>(call: (app: Coordinator) => Promise<T>) =>
  sim.settle(Promise.all([a, b, a, b, a, b].map(call)))

test("an operator cannot revoke a holder's lease, but can release its lock", async () => {
  const lock = await sim.settle(a.lock('x', { shared }))
  const next = b.lock('x', { shared })
  const { lease } = (await sim.settle(operator.client.kv.get(lock.key)))!
  expect((await sim.failure(operator.client.lease.revoke(lease))).code).toBe('permission-denied')
  await sim.settle(new Inspector(operator.client).releaseLock('@shared/x'))
  expect((await sim.settle(next)).held).toBe(true)
})

test('locks, permits, tokens, results, settings and messages pass between users', async () => {
  await callFromBoth((app) => app.lock('x', () => {}, { shared }))
  await callFromBoth((app) => app.semaphore('x', { shared, limit: 1 }).using(() => {}))
  await callFromBoth((app) => app.limiter('x', { shared, limit: 1, intervalMs: 200 }).acquire())
  const once = { shared, keepMs: 60_000 }
  expect(new Set(await callFromBoth((app) => app.once('x', () => app.service, once))).size).toBe(1)
  await callFromBoth((app) => app.config('x', { shared, default: 0 }).update((n) => n! + 1))
  expect(new Set(await callFromBoth((app) => app.topic('x').publish(1))).size).toBe(6)
})

test("a user renews and releases another user's hold", async () => {
  const { id } = await sim.settle(a.hold('x', { shared, ttlSeconds: 600 }))
  const hold = (await sim.settle(b.findHold('x', id, { shared })))!
  await sim.settle(hold.renew())
  await sim.settle(hold.release())
  expect((await sim.settle(b.lock('x', { shared, waitMs: 0 }))).held).toBe(true)
})

test("an operator's higher limit wakes the waiter of another user", async () => {
  await sim.settle(a.semaphore('x', { shared, limit: 1 }).acquire())
  const waiting = b.semaphore('x', { shared, limit: 1 }).acquire()
  await sim.run(100)
  await sim.settle(operator.semaphore('x', { shared }).setLimit(2))
  expect((await sim.settle(waiting)).held).toBe(true)
})

test('a dispatcher serves the worker of another user, which later replaces it', async () => {
  const signals = new Map<unknown, AbortSignal>()
  for (const app of [a, b]) {
    app.queue('x', { lengthMax: 10 }).consume(async (item, signal) => {
      signals.set(item.value, signal)
      if (item.value !== 'quick') await waitForAbort(signal)
      return app.service
    })
    await sim.settle(app.queue('x').enqueue(app.service, { id: app.service }))
    await sim.until('the item runs', () => signals.has(app.service))
  }
  const queue = operator.queue('x')
  await sim.settle(a.queue('x').enqueue('old', { id: 'later', delayMs: 60_000 }))
  await sim.settle(b.queue('x').upsert('later', 'new', { delayMs: 60_000 }))
  expect(await sim.settle(queue.remove('later'))).toBe(true)
  await sim.settle(Promise.all([queue.cancel('a'), a.queue('x').cancel('b')]))
  await sim.until('both abort', () => [...signals.values()].every(({ aborted }) => aborted))
  await sim.settle(queue.setLimits({ rate: { limit: 2, intervalMs: 1_000 } }))
  await callFromBoth((app) => app.queue('x').run('quick'))
  sim.kill(processOfA)
  expect(await sim.settle(queue.run('quick'))).toBe('b')
})

test('a leadership and a job go on to another user after a crash', async () => {
  const seen = new Set<string>()
  for (const app of [a, b]) {
    app.lead('x', () => void seen.add(`${app.service} leads`), { shared })
    const run = () => void seen.add(`${app.service} runs`)
    await sim.settle(app.schedule('x', '* * * * * *', run, { shared }))
    await sim.until('a works', () => seen.has('a leads') && seen.has('a runs'))
  }
  sim.kill(processOfA)
  seen.clear()
  const cron = new Cron(operator.client, '@shared', { prefix: 'conclave/cron' })
  await sim.settle(cron.trigger('x'))
  await sim.until('b works', () => seen.has('b leads') && seen.has('b runs'))
  expect(await sim.settle(cron.remove('x'))).toBe(true)
})
