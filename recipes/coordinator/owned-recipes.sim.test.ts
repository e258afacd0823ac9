/** A coordinator's semaphores, limiters, configurations and topics, on a simulated cluster. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'

let sim: CoordinatorSimulation

beforeEach(async () => {
  sim = await CoordinatorSimulation.start()
})
afterEach(() => sim.stop())

const RATE = { limit: 1, intervalMs: 600_000 }
const codeOf = (call: Promise<unknown>) => call.catch(({ code }) => code)

test('close() waits for a callback with a permit, and refuses waiters', async () => {
  const { app, sleep } = sim.createInstance('a')
  const uploads = app.semaphore('uploads', { limit: 1 })
  const used = uploads.using((permit) => sleep(3_000).then(() => permit.held && permit.owner))
  await sim.run(100)
  const waiter = codeOf(uploads.using(() => 'ran'))
  await sim.settle(app.close())
  expect(await sim.settle(Promise.all([used, waiter]))).toEqual(['a', 'closed'])
  expect(await sim.keys()).toEqual(['conclave/semaphores/orders/uploads/limit'])
})

test('a limiter that has been forgotten keeps its bucket, and close() ends its waits', async () => {
  const { app } = sim.createInstance('a')
  const [first, busy] = [app.limiter('first', RATE), app.limiter('busy', RATE)]
  await sim.settle(first.acquire())
  const waiter = codeOf(first.acquire())
  for (let i = 0; i < 1_000; i++) {
    app.limiter(['visitor', i], RATE)
    app.limiter('busy', RATE)
  }
  expect([app.limiter('first', RATE) === first, app.limiter('busy', RATE) === busy]).toEqual([
    false,
    true,
  ])
  expect(app.limiter('busy', { ...RATE, limit: 5 }).limit).toBe(5)
  expect(await sim.settle(app.limiter('first', RATE).tryAcquire())).toBe(false)
  expect(await sim.settle(app.limiter('first', { ...RATE, shared: true }).tryAcquire())).toBe(true)
  await sim.settle(app.close())
  expect(await sim.settle(Promise.all([waiter, codeOf(busy.tryAcquire())]))).toEqual([
    'closed',
    'closed',
  ])
})

test('a configuration has one object until it is closed, and ready() waits for it', async () => {
  const { app, worker } = sim.createInstance('a')
  await sim.settle(app.client.kv.put('conclave/config/orders/color', '"red"'))
  const held = worker.injectFault('Range', 'held')
  const color = app.config('color', { default: 'blue' })
  const send = await sim.settle(held)
  worker.clock.after(500, send)
  expect(await sim.settle(app.ready().then(() => app.config('color').get()))).toBe('red')
  expect(() => app.config('color', { default: 'green' })).toThrow('another default')
  color.close()
  const next = app.config('color', { default: 'green' })
  color.close()
  expect(app.config('color') === next).toBe(true)
  await sim.settle(app.close())
  expect(() => next.get()).toThrow('closed')
  expect(() => app.config('color')).toThrow('closed')
})

test('close() publishes pending messages, and ends subscriptions without an error', async () => {
  const [a, b] = [sim.createInstance('a'), sim.createInstance('b', { service: 'billing' })]
  const messages = b.app.topic('prices').subscribe({ from: 'oldest' })
  const held = a.worker.injectFault('Txn', 'held')
  void a.app.topic('prices').publish(7)
  a.worker.clock.after(2_000, await sim.settle(held))
  await sim.settle(a.app.close().then(() => a.app.client.close()))
  expect((await sim.settle(messages.next())).value?.value).toBe(7)
  const left = b.app.topic('other').subscribe()
  const ends = Promise.all([messages.next(), left.next()])
  await sim.run(100)
  await sim.settle(left.return())
  await sim.settle(b.app.close().then(() => b.app.client.close()))
  expect(await sim.settle(ends)).toMatchObject([{ done: true }, { done: true }])
})

test('a topic keeps its options, however many other names are used', () => {
  const { app } = sim.createInstance('a')
  const prices = app.topic('prices', { retention: { count: 5 } })
  for (let i = 0; i < 1_001; i++) app.topic(['room', i])
  expect(app.topic('prices') === prices).toBe(true)
  expect(app.topic('prices', { retention: { count: 5 } }) === prices).toBe(true)
  expect(() => app.topic('prices', { retention: { count: 6 } })).toThrow('another retention')
})

test('a subclass may have its own members with the names of these calls', async () => {
  const { app } = sim.createInstance('a')
  Object.assign(app, { once: 1, semaphore: 1, limiter: 1, config: 1, topic: 1 })
  await sim.settle(app.ready())
  expect((await sim.settle(app.lock('x', () => app.health()))).ok).toBe(true)
  await sim.settle(app.close())
})
