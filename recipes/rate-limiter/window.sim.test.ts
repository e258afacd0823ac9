/** A limiter without `burst`: no interval has more than its limit, and callers still get the rate. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { ConclaveError } from '../../client/index.js'
import { sleep } from '../../client/internal.js'
import { SeededRandom } from '../../test/support/random.js'
import { FleetSimulation } from '../../test/support/simulated-cluster/fleet-simulation.js'
import { RateLimiter, type RateLimiterOptions } from '../index.js'

const RATE = { limit: 10, intervalMs: 1_000 }

let sim: FleetSimulation
beforeEach(async () => {
  sim = await FleetSimulation.start()
})
afterEach(() => sim.stop())

/** Returns the most permits that one interval certainly had, with lost responses and an outage. */
async function countMost(clients: number, server: 'conclave' | 'etcd', rate: RateLimiterOptions) {
  const fleet = await sim.addFleet(clients, server)
  const [random, endMs] = [new SeededRandom(clients), sim.now + 6_000]
  const grants: { askedMs: number; answeredMs: number }[] = []
  const loops = fleet.map(async (worker) => {
    const limiter = new RateLimiter(worker.client, 'r', rate)
    while (sim.now < endMs) {
      if (random.chance(0.02)) void worker.injectFault('Txn', 'answerLost')
      const [permits, askedMs] = [random.between(1, 3), sim.now]
      const call = random.chance(0.2)
        ? limiter.acquire({ permits, waitMs: 300 }).then(() => true)
        : limiter.tryAcquire({ permits })
      const isGranted = await call.catch(
        (error) => void expect(error).toBeInstanceOf(ConclaveError),
      )
      if (isGranted) grants.push(...Array(permits).fill({ askedMs, answeredMs: sim.now }))
      await sleep(worker.clock, random.between(1, 10 * clients))
    }
  })
  await sim.run(2_000)
  for (const worker of fleet) sim.cut(worker)
  await sim.run(1_500)
  sim.heal()
  await sim.settle(Promise.all(loops))
  // Wall clocks count whole milliseconds.
  const countFrom = (ms: number) =>
    grants.filter((one) => one.askedMs >= ms && one.answeredMs < ms + rate.intervalMs - 1).length
  expect(grants.length).toBeGreaterThan(rate.limit)
  return Math.max(...grants.map(({ askedMs }) => countFrom(askedMs)))
}

test.each([
  [1, 'conclave'],
  [7, 'conclave'],
  [7, 'etcd'],
  [50, 'conclave'],
] as const)('%i clients on %s get at most the limit in any interval', async (clients, server) => {
  expect(await countMost(clients, server, RATE)).toBeLessThanOrEqual(RATE.limit)
})

test('the same check convicts a token bucket', async () => {
  expect(await countMost(7, 'conclave', { ...RATE, burst: 10 })).toBeGreaterThan(RATE.limit)
})

test.each([3, 200])('a steady caller gets nine tenths of %i, from a small value', async (limit) => {
  const { client, clock } = (await sim.addFleet(1))[0]!
  const limiter = new RateLimiter(client, 'r', { ...RATE, limit })
  const acquireAll = async () => {
    for (let i = 0; i < 4 * limit; i++)
      await limiter.acquire().then(() => sleep(clock, 500 / limit))
  }
  const startMs = sim.now
  await sim.settle(acquireAll())
  expect(sim.now - startMs).toBeLessThan(4_000 / 0.9)
  const { log } = JSON.parse((await sim.settle(client.kv.get('r/bucket')))!.text())
  expect(log.length).toBeLessThanOrEqual(21)
})

test('after a burst, the next permit takes an interval, and with `burst` a share of it', async () => {
  const { client } = (await sim.addFleet(1))[0]!
  for (const [burst, waitMs] of [
    [undefined, 1_000],
    [10, 100],
  ] as const) {
    const limiter = new RateLimiter(client, `r${burst}`, { ...RATE, burst })
    await sim.settle(limiter.take({ permits: 10 }))
    const { retryAfterMs } = await sim.settle(limiter.take())
    expect(retryAfterMs).toBeCloseTo(waitMs, -2)
    await sim.run(retryAfterMs)
    expect(await sim.settle(limiter.tryAcquire())).toBe(true)
  }
})

test('a caller just below a limit of up to 128 is never refused', async () => {
  const { client, clock } = (await sim.addFleet(1))[0]!
  const limiter = new RateLimiter(client, 'r', { limit: 100, intervalMs: 60_000 })
  const takeAll = async () => {
    for (let i = 0; i < 250; i++) {
      expect(await limiter.tryAcquire()).toBe(true)
      await sleep(clock, 60_000 / 99)
    }
  }
  await sim.settle(takeAll())
})

test.each([
  [4, 1, 0],
  [1, 4, 6],
])(
  'after setLimit with a blockSize of %i, one of %i regains %i in half an interval',
  async (setterBlockSize, blockSize, regained) => {
    const [a, b] = await sim.addFleet(2)
    const rate = { limit: 12, intervalMs: 60_000 }
    const setter = new RateLimiter(a!.client, 'r', { ...RATE, blockSize: setterBlockSize })
    const limiter = new RateLimiter(b!.client, 'r', { ...RATE, blockSize })
    await sim.settle(setter.setLimit(rate))
    expect(await sim.settle(limiter.available())).toBe(12)
    await sim.settle(Promise.all([limiter.take({ permits: 8 }), limiter.take({ permits: 4 })]))
    await sim.run(30_500)
    expect(await sim.settle(limiter.available())).toBe(regained)
  },
)

test('a waiting call fails once setLimit has put the limit below its permits', async () => {
  const limiter = new RateLimiter((await sim.addFleet(1))[0]!.client, 'r', RATE)
  await sim.settle(limiter.take({ permits: 10 }))
  const failure = limiter.acquire({ permits: 5 }).catch((error) => error.code)
  await sim.settle(limiter.setLimit({ ...RATE, limit: 2 }))
  expect(await sim.settle(failure)).toBe('invalid-argument')
})

test('lowering and raising a bucket in turn creates no permits', async () => {
  const rate = (limit: number) => ({ limit, burst: limit, intervalMs: 86_400_000 })
  const limiter = new RateLimiter(sim.worker('plans').client, 'plans', rate(5))
  const granted = []
  for (const limit of [5, 20, 5, 20, 5, 30]) {
    await sim.settle(limiter.setLimit(rate(limit)))
    let count = 0
    while (await sim.settle(limiter.tryAcquire())) count++
    granted.push(count)
  }
  expect(granted).toEqual([5, 15, 0, 0, 0, 10])
})
