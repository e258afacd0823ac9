/** Closing is prompt, and spends no attempt. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'
import { waitForAbort } from '../core/retry/abort.js'
import { Coordinator, Queue } from '../index.js'

let sim: CoordinatorSimulation

beforeEach(async () => {
  sim = await CoordinatorSimulation.start(1)
})
afterEach(() => sim.stop())

type Start = (
  app: Coordinator,
  work: () => unknown,
  limit: { handlerTimeoutMs?: number },
) => unknown

describe.each<[string, Start]>([
  [
    'an item',
    (app, work, limit) => [app.queue('q').consume(work, limit), app.queue('q').enqueue(1)],
  ],
  ['a tick', (app, work, limit) => app.schedule('x', '* * * * * *', work, limit)],
  ['a lock', (app, work, limit) => app.lock('x', work, limit)],
  ['several locks', (app, work, limit) => app.lockAll(['x', 'y'], work, limit)],
  ['a permit', (app, work, limit) => app.semaphore('x', { limit: 1 }).using(work, limit)],
  ['once', (app, work, limit) => app.once('x', work, limit)],
])('close() does not wait for the hung callback of %s', (_, start) => {
  async function hang(limit: { handlerTimeoutMs?: number }) {
    const instance = sim.createInstance('a')
    let count = 0
    const work = () => ++count === 1 && new Promise(() => {})
    Promise.resolve(start(instance.app, work, limit)).catch(() => {})
    await sim.until('the callback', () => count > 0)
    return instance
  }

  test('that has exceeded its time limit', async () => {
    const { app } = await hang({ handlerTimeoutMs: 1_000 })
    await sim.run(10_000)
    expect(await sim.time(app.close())).toBeLessThan(1_000)
  })

  test('whose lease has expired', async () => {
    const { app, worker } = await hang({})
    sim.cut(worker)
    await sim.run(20_000)
    sim.heal()
    await sim.run(20_000)
    expect(await sim.time(app.close())).toBeLessThan(1_000)
  })
})

test('close() does not wait for the leader of another coordinator on its client', async () => {
  const { app, worker, sleep } = sim.createInstance('a')
  const other = new Coordinator({ service: 'billing', instance: 'a', client: worker.client })
  const selector = app.lead('x', () => sleep(15_000))
  await sim.until('the leader', () => selector.leads)
  const closed = app.close()
  await sim.run(1_000)
  expect(await sim.time(other.close())).toBeLessThan(1_000)
  await sim.settle(closed)
})

test('close() gives a leader that has taken its signal only its stopTimeoutMs', async () => {
  const { app } = sim.createInstance('a')
  const selector = app.lead('x', ({ signal }) => new Promise(() => signal), {
    stopTimeoutMs: 2_000,
  })
  await sim.until('the leader', () => selector.leads)
  expect(await sim.time(app.close())).toBeCloseTo(2_000, -3)
  expect(sim.logged.join()).toMatch(/lost the leadership.*raise stopTimeoutMs/)
})

test('a close() that a handler does not await resolves after its item is acknowledged', async () => {
  const { app, sleep } = sim.createInstance('a')
  const queue = app.queue('q')
  const length = new Promise((resolve) => {
    const consumer = queue.consume(() => {
      resolve(consumer.close().then(() => queue.length()))
      return sleep(100)
    })
  })
  await sim.settle(queue.enqueue(1))
  expect(await sim.settle(length)).toBe(0)
})

test.each([
  ['a coordinator', 15_000],
  ['a queue of a coordinator', 40_000],
  ['a queue with its own session', 40_000],
])('closing %s in an outage of %i ms spends no attempt', async (what, outageMs) => {
  const { app, worker } = sim.createInstance('a')
  const isOwn = what.includes('own')
  const queue = isOwn ? new Queue(app.client, 'conclave/queues/q') : app.queue('q')
  const consumer = queue.consume(({ signal }) => waitForAbort(signal))
  await sim.settle(queue.enqueue(1))
  await sim.until('the handler', () => consumer.running > 0)
  const machine = sim.members.machines[0]!
  await sim.members.kill(machine)
  if (what === 'a coordinator') void app.close().then(() => sim.kill(worker))
  else expect(await sim.time(queue.close({ drainMs: 0 }))).toBeLessThan(10_000)
  await sim.run(outageMs)
  await sim.members.boot(machine)
  expect((await sim.settle(sim.createInstance('b').app.queue('q').receive())).attempt).toBe(1)
})

test('calls that wait for others fail with closed, and so does a new lock in a callback', async () => {
  const [a, b] = [sim.createInstance('a'), sim.createInstance('b')]
  await sim.settle(b.app.lock('x'))
  await sim.settle(b.app.semaphore('x', { limit: 1 }).acquire())
  await sim.settle(new Promise((started) => void b.app.once('x', () => new Promise(started))))
  const wait = { waitMs: 900_000 }
  const codes = [
    a.app.lock('x', wait),
    a.app.lockAll(['w', 'x'], () => {}, wait),
    a.app.once('x', () => {}),
    a.app.semaphore('x', { limit: 1 }).acquire(),
    a.app.queue('q').run(1),
    a.app.queue('other').receive(),
    a.app.lock('y', () => a.sleep(1_000).then(() => a.app.lock('z'))),
  ].map((call) => call.catch(({ code }) => code))
  await sim.run(500)
  expect(await sim.time(a.app.close())).toBeLessThan(2_000)
  expect([await sim.settle(Promise.all(codes)), sim.logged]).toEqual([Array(7).fill('closed'), []])
})
