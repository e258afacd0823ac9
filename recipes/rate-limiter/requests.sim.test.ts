/** What permits and refusals cost the cluster, and when a refusing process notices a change. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { sleep } from '../../client/internal.js'
import { FleetSimulation } from '../../test/support/simulated-cluster/fleet-simulation.js'
import type { Worker } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { ConclaveThrottlerStorage } from '../adapters/nestjs/throttler-storage.js'
import { Coordinator, RateLimiter } from '../index.js'

const HOURLY = { limit: 1, intervalMs: 3_600_000 }
const RULE = { limit: 3, windowMs: 10_000, blockMs: 60_000 }

const storages = new WeakMap<object, ConclaveThrottlerStorage>()
let sim: FleetSimulation
let a: Worker
let b: Worker
beforeEach(async () => {
  sim = await FleetSimulation.start()
  ;[a, b] = (await sim.addFleet(2)) as [Worker, Worker]
})
afterEach(() => sim.stop())

const open = ({ client } = a, rate = HOURLY) => new RateLimiter(client, 'r', rate)
const increment = ({ client }: Worker, rule: Partial<typeof RULE> = {}) => {
  const { windowMs, limit, blockMs } = { ...RULE, ...rule }
  if (!storages.has(client)) {
    const app = new Coordinator({ service: 'web', instance: 'a', client })
    storages.set(client, new ConclaveThrottlerStorage(app, { timeoutMs: 30_000 }))
  }
  return storages.get(client)!.increment('ann', windowMs, limit, blockMs, 'default')
}
const hit = (...args: Parameters<typeof increment>) =>
  increment(...args).then((one) => one.totalHits)
const tryAcquire = (limiter = open()) => sim.settle(limiter.tryAcquire())
const exhaust = async () => expect([await tryAcquire(), await tryAcquire()]).toEqual([true, false])

test('a permit takes one request, whoever has changed or deleted the bucket', async () => {
  const rate = { limit: 100, intervalMs: 60_000 }
  const limiter = open(a, rate)
  await sim.settle(new RateLimiter(a.client, 'lease', rate).take())
  for (const [change, remaining] of [
    [() => open(b, rate).take({ permits: 5 }), 94],
    [() => open(b, rate).take({ permits: 5 }), 88],
    [() => b.client.kv.delete('r/bucket').then(() => sleep(b.clock, 10_000)), 99],
  ] as const) {
    await sim.settle<unknown>(change())
    const take = async () => expect(await limiter.take()).toMatchObject({ remaining })
    expect((await sim.drive([take], 1)).requests).toBe(1)
  }
})

test.each([
  ['a limiter', () => open().take({ timeoutMs: 500 })],
  ['a throttler', () => hit(a)],
])('a flood on %s takes one request a second', async (_, call) => {
  for (let i = 0; i < 5; i++) await sim.settle<unknown>(call())
  const flood = async () => {
    const calls = []
    for (let i = 0; i < 2_500; i++) calls.push(call(), await sleep(a.clock, 2))
    await Promise.all(calls)
  }
  expect((await sim.drive([flood], 1)).requests).toBeLessThanOrEqual(6)
})

test.each([
  ['a limiter', () => open().take()],
  ['a throttler', () => hit(a)],
])('a loop of refused calls on %s lets the event loop turn', async (_, call) => {
  for (let i = 0; i < 5; i++) await sim.settle<unknown>(call())
  const countUntilTurn = async () => {
    let [count, hasTurned] = [0, false]
    a.clock.soon(() => (hasTurned = true))
    while (!hasTurned && count++ < 1_000) await call()
    return count
  }
  const counting = countUntilTurn()
  // The simulation must not run the turn before the loop has asked for one.
  await new Promise(setImmediate)
  expect(await sim.settle(counting)).toBeLessThanOrEqual(100)
})

test('the rest of a block outlasts many other limiters of a coordinator', async () => {
  const app = new Coordinator({ service: 'web', instance: 'a', client: a.client })
  const visit = (id: number) => app.limiter([id], { ...HOURLY, limit: 3, blockSize: 3 })
  for (const isGranted of [true, true, true, false]) {
    expect(await tryAcquire(visit(0))).toBe(isGranted)
    for (let id = 1; id < 1_100; id++) visit(id)
  }
})

describe('after a refusal', () => {
  beforeEach(exhaust)

  test('a reset by another process shows within a second', async () => {
    await sim.settle(a.client.kv.delete('r/bucket'))
    await sim.run(1_000)
    await exhaust()
  })

  test('a reset by any client of this process shows at once', async () => {
    for (const worker of [a, b]) {
      await sim.settle(open(worker).reset())
      await exhaust()
    }
  })

  test('a higher limit shows at once', async () => {
    await sim.settle(open().setLimit({ limit: 1_000, intervalMs: 1 }))
    expect(await tryAcquire()).toBe(true)
  })

  test('the time to wait goes down', async () => {
    const { retryAfterMs } = await open().take()
    await sim.run(500)
    expect((await open().take()).retryAfterMs).toBeCloseTo(retryAfterMs - 500, -1)
  })

  test('wrong calls still fail', async () => {
    const getCode = async (options: object) => (await sim.failure(open().take(options))).code
    expect(await getCode({ signal: AbortSignal.abort() })).toBe('cancelled')
    expect(await getCode({ timeoutMs: -1 })).toBe('invalid-argument')
    a.client.close()
    expect(await getCode({})).toBe('closed')
  })
})

describe("NestJS's throttler", () => {
  test.each(['conclave', 'etcd'] as const)('lets exactly its limit pass on %s', async (server) => {
    const fleet = await sim.addFleet(8, server)
    for (const blockMs of [0, 10_000, 0]) {
      const rule = { limit: 20, blockMs }
      const calls = [...fleet, ...fleet].map(async (one) => [
        await hit(one, rule),
        await hit(one, rule),
      ])
      const passed = (await sim.settle(Promise.all(calls))).flat().filter((hits) => hits <= 20)
      expect(passed.sort((x, y) => x - y)).toEqual(Array.from({ length: 20 }, (_, i) => i + 1))
      await sim.run(10_000)
    }
  })

  test('slides, starts again after its block, and then leaves no key', async () => {
    const counts = []
    for (const [i, waitMs] of [0, 5_000, 5_000, 0, 0, 0, 30_000, 29_000, 1_100].entries()) {
      await sim.run(waitMs)
      counts.push(await sim.settle(hit(i % 2 ? b : a)))
    }
    expect(counts).toEqual([1, 2, 2, 3, 4, 4, 4, 4, 1])
    await sim.run(30_000)
    expect(await sim.keys()).toEqual(['warm'])
  })

  test.each([
    [0, 6],
    [60_000, 60],
  ])('with a block of %i ms, says when to try again', async (blockMs, seconds) => {
    const rule = { limit: 1, blockMs }
    expect(await sim.settle(increment(a, rule))).toMatchObject({
      isBlocked: false,
      timeToExpire: 10,
    })
    await sim.run(4_000)
    const refusal = await sim.settle(increment(b, rule))
    expect(refusal).toMatchObject({ isBlocked: true, timeToBlockExpire: seconds })
    await sim.run(seconds * 1_000)
    expect(await sim.settle(hit(b, rule))).toBe(1)
  })

  test('keeps a known block through an outage', async () => {
    for (let i = 0; i < 4; i++) await sim.settle(hit(a))
    sim.cut(a)
    await sim.run(2_000)
    expect(await sim.settle(hit(a))).toBe(4)
  })

  test('keeps its hits when the limit changes', async () => {
    const counts = []
    for (const limit of [2, 2, 2, 5, 1, 0, 5])
      counts.push(await sim.settle(hit(a, { limit, blockMs: 0 })))
    expect(counts).toEqual([1, 2, 3, 3, 2, 1, 4])
  })

  test('takes one request for a hit after that of another process', async () => {
    for (const worker of [a, b]) await sim.settle(hit(worker))
    expect((await sim.drive([() => hit(a)], 1)).requests).toBe(1)
  })
})
