/** With `failOpen`, each process enforces a limit by itself while the cluster is down. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { TxnRequest } from '../../client/wire/generated/rpc.js'
import fc from '../../test/support/fast-check.js'
import {
  CoordinatorSimulation,
  type ServiceInstance,
} from '../../test/support/simulated-cluster/coordinator-simulation.js'
import { ConclaveThrottlerStorage } from '../adapters/nestjs/throttler-storage.js'
import type { Coordinator } from '../index.js'

let sim: CoordinatorSimulation
let a: ServiceInstance

beforeEach(async () => {
  sim = await CoordinatorSimulation.start()
  a = sim.createInstance('a')
})
afterEach(() => sim.stop())

const RATE = { limit: 3, intervalMs: 30_000, failOpen: true }
const FORMS: Record<string, (app: Coordinator, id: string) => Promise<boolean>> = {
  window: (app, id) => app.limiter(['visitor', id], RATE).tryAcquire({ timeoutMs: 500 }),
  bucket: (app, id) => app.limiter(['visitor', id], { ...RATE, burst: 3 }).tryAcquire(),
  acquire: (app, id) =>
    app
      .limiter(['visitor', id], RATE)
      .acquire({ waitMs: 0 })
      .then(
        () => true,
        (error) => (error.code === 'busy' ? false : Promise.reject(error)),
      ),
  NestJS: (app, id) =>
    new ConclaveThrottlerStorage(app, { failOpen: true })
      .increment(id, 30_000, 3, 0, 'default')
      .then(({ isBlocked }) => !isBlocked),
}

describe.each(Object.entries(FORMS))('%s', (_, take) => {
  /** Returns how many of the calls pass. */
  async function count(app: Coordinator, id: string, calls: number): Promise<number> {
    let passed = 0
    for (let i = 0; i < calls; i++) passed += Number(await sim.settle(take(app, id)))
    return passed
  }

  test('limits each visitor without waiting in an outage of 40 s, and then shares again', async () => {
    expect(await count(a.app, 'greedy', 4)).toBe(3)
    sim.cut(a.worker)
    expect(await count(a.app, 'first', 1)).toBe(1)
    expect(await sim.time(take(a.app, 'new'))).toBe(0)
    // The coordinator keeps fewer limiters than this.
    await sim.settle(Promise.all(Array.from({ length: 1_100 }, (_, i) => take(a.app, `${i}`))))
    expect([await count(a.app, 'first', 5), await count(a.app, 'greedy', 1)]).toEqual([2, 0])
    await sim.run(40_000)
    expect(await sim.time(take(a.app, 'late'))).toBe(0)
    expect(await count(a.app, 'first', 5)).toBe(3)
    sim.heal()
    await sim.run(10_000)
    const b = sim.createInstance('b')
    expect([await count(b.app, 'after', 2), await count(a.app, 'after', 5)]).toEqual([2, 1])
  })
})

test.each([
  ['bucket', { limit: 100, intervalMs: 60_000, burst: 100 }],
  ['window', { limit: 100, intervalMs: 60_000 }],
])('a lone process gets from a %s on a full store what it gets on a healthy one', (_, rate) => {
  // No sum of these ends just as a permit comes back.
  const step = fc.record({ waitMs: fc.constantFrom(1_837, 12_637, 30_637), share: fc.nat(10) })
  const steps = fc.array(step, { minLength: 8, maxLength: 8 })
  let run = 0
  const property = fc.property(steps, async (steps) => {
    const [full, healthy] = [sim.createInstance(`f${++run}`), sim.createInstance(`h${run}`)]
    const limiters = [full, healthy].map(({ app }) =>
      app.limiter(app.instance, { ...rate, failOpen: true }),
    )
    const take = (permits: number) =>
      sim.settle(Promise.all(limiters.map((one) => one.tryAcquire({ permits }))))
    await take(100)
    const isWrite = (txn: object) => (txn as Partial<TxnRequest>).compare?.[0] !== undefined
    for (let i = 0; i < 50; i++) void full.worker.injectFault('Txn', 'refused', isWrite)
    for (const { waitMs, share } of steps) {
      await sim.run(waitMs)
      await sim.settle(Promise.all(limiters.map((one) => one.available())))
      const [actual, expected] = await take(1 + share * 7)
      expect(actual).toBe(expected)
    }
  })
  return fc.assert(property, { numRuns: 10, endOnFailure: true })
})

test('memory keeps the last 20,000 visitors', async () => {
  const take = (id: string) => a.app.limiter(id, { ...RATE, limit: 1 }).tryAcquire()
  sim.cut(a.worker)
  for (const id of ['idle', 'active']) await sim.settle(take(id))
  const flood = Array.from({ length: 21_000 }, (_, i) => take(i % 1_000 ? `${i}` : 'active'))
  await sim.settle(Promise.all(flood))
  expect(await sim.settle(Promise.all([take('idle'), take('active')]))).toEqual([true, false])
})

test('waiting calls get their permits at the rate, also if the outage begins while they wait', async () => {
  const limiter = a.app.limiter('api', { limit: 1, intervalMs: 2_000, failOpen: true })
  const times: number[] = []
  const calls = Array.from({ length: 12 }, () => limiter.acquire().then(() => times.push(sim.now)))
  await sim.run(3_000)
  sim.cut(a.worker)
  await sim.run(40_000)
  expect(times).toHaveLength(12)
  expect(times.filter((atMs, i) => atMs - times[i - 1]! < 1_900)).toEqual([])
  await Promise.all(calls)
})

test('the first call with waitMs gets a permit', async () => {
  sim.cut(a.worker)
  await sim.settle(a.app.limiter('api', RATE).acquire({ waitMs: 3_000 }))
})

test('an outage still fails other limiters, aborted calls and wrong arguments', async () => {
  const limiter = a.app.limiter('api', RATE)
  sim.cut(a.worker)
  expect(await sim.settle(limiter.take())).toEqual({ granted: true, remaining: 2, retryAfterMs: 0 })
  expect(await sim.settle(limiter.available())).toBe(2)
  await sim.failure(a.app.limiter('api', { ...RATE, failOpen: undefined }).take())
  expect((await sim.failure(limiter.take({ signal: AbortSignal.abort() }))).code).toBe('cancelled')
  expect((await sim.failure(limiter.take({ permits: 4 }))).code).toBe('invalid-argument')
})

test('a signal that had no time left reveals no outage', async () => {
  a.worker.link.distanceMs = 100
  const [controller, take] = [new AbortController(), (app: Coordinator) => FORMS.window!(app, 'x')]
  await sim.settle(take(sim.createInstance('b').app))
  const late = a.app.limiter('other', RATE).take({ signal: controller.signal })
  await sim.run(1)
  controller.abort(new DOMException('The time is up', 'TimeoutError'))
  const next = late.catch(() => a.app.limiter(['visitor', 'x'], RATE).take())
  expect(await sim.settle(next)).toMatchObject({ granted: true, remaining: 1 })
  await sim.run(1_000)
  expect(sim.logged).toEqual([])
})

test('the rest of a block is granted in an outage, and no more than the limit', async () => {
  const take = () =>
    sim.settle(
      a.app
        .limiter('api', { limit: 6, intervalMs: 3_600_000, blockSize: 4, failOpen: true })
        .tryAcquire(),
    )
  await take()
  sim.cut(a.worker)
  await sim.settle(a.app.limiter('other', RATE).take())
  const answers = []
  for (let i = 0; i < 6; i++) answers.push(await take())
  expect(answers).toEqual([true, true, true, true, true, false])
})
