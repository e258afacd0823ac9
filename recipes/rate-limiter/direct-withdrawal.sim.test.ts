/** The short path to a permit: its cost, its fairness, and its count when requests are lost. */

import { afterEach, expect, test } from '@jest/globals'
import { sleep } from '../../client/internal.js'
import { FleetSimulation } from '../../test/support/simulated-cluster/fleet-simulation.js'
import type { Worker } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { RateLimiter, type RateLimiterOptions } from '../index.js'

/** No token accrues during a test. */
const SLOW = { limit: 1, intervalMs: 3_600_000, burst: 1_000 }

let sim: FleetSimulation
afterEach(() => sim.stop())

async function start(clients: number, members = 1): Promise<Worker[]> {
  sim = await FleetSimulation.start(members)
  return (await sim.addFleet(clients + 1)).slice(0, clients)
}

/** Returns a limiter whose client has a lease for it, which the short path needs. */
async function open({ client }: Worker, options: RateLimiterOptions = SLOW, name = 'r') {
  await sim.settle(new RateLimiter(client, 'lease', options).take())
  return new RateLimiter(client, name, options)
}

const countRequests = async (call: () => Promise<unknown>) => (await sim.drive([call], 1)).requests

test('each call takes one request and knows what is left, up to the refusal', async () => {
  const rate = { ...SLOW, burst: 6 }
  const limiters: RateLimiter[] = []
  for (const worker of await start(3)) limiters.push(await open(worker, rate))
  for (const [i, remaining] of [4, 2, 0, 0].entries()) {
    const take = async () =>
      expect(await limiters[i % 3]!.take({ permits: 2 })).toMatchObject({
        granted: i < 3,
        remaining,
      })
    expect(await countRequests(take)).toBe(1)
  }
})

test('the last permit goes to take(), and not to a later acquire() of the same turn', async () => {
  const [a] = await start(1)
  const limiter = await open(a!, { limit: 1, intervalMs: 1_000 })
  for (let round = 0; round < 2; round++) {
    const [first] = await sim.settle(Promise.all([limiter.take(), limiter.acquire()]))
    expect(first.granted).toBe(true)
    await sim.run(2_000)
  }
})

test('concurrent calls for many names still share a transaction', async () => {
  const [a] = await start(1)
  await open(a!)
  const take = (_: unknown, i: number) => new RateLimiter(a!.client, `visitor-${i}`, SLOW).take()
  expect(await countRequests(() => Promise.all(Array.from({ length: 40 }, take)))).toBe(1)
})

test('a rate from setLimit applies at once, and later calls take one request', async () => {
  const [a, b] = await start(2)
  const [limiter, other] = [await open(a!), await open(b!)]
  await sim.settle(limiter.take())
  await sim.settle(other.setLimit({ ...SLOW, burst: 10 }))
  expect(await sim.settle(limiter.take())).toMatchObject({ remaining: 9 })
  for (let i = 0; i < 3; i++) expect(await countRequests(() => limiter.take())).toBe(1)
})

test('a process whose wall clock is behind gets the whole rate', async () => {
  const [a] = await start(1)
  const limiter = await open(a!, { limit: 10, intervalMs: 1_000, burst: 5 })
  const stoppedAtMs = a!.clock.wall()
  a!.clock.wall = () => stoppedAtMs
  for (let i = 0; i < 20; i++) {
    expect(await sim.settle(limiter.take())).toMatchObject({ granted: true, remaining: 4 })
    await sim.run(200)
  }
})

test.each([
  [2, 0],
  [8, 100],
  [30, 500],
  [1, 110],
])(
  'a far client gets its turn to set the limit, while %i others take a permit every %i ms',
  async (count, pauseMs) => {
    const rate = { limit: 1e6, intervalMs: 60_000 }
    sim = await FleetSimulation.start()
    const limiters: RateLimiter[] = []
    const fleet = await sim.addFleet(count + 1)
    for (const worker of fleet) limiters.push(await open(worker, rate))
    fleet.at(-1)!.link.distanceMs = 150
    const far = limiters.pop()!
    let isSet = false
    const loops = limiters.map(async (limiter, i) => {
      const { clock } = limiter.client
      await sleep(clock, (i * pauseMs) / count)
      while (!isSet) await limiter.take().then(() => sleep(clock, pauseMs))
    })
    await sim.run(50 + 3 * pauseMs)
    const setting = far.setLimit(rate, { timeoutMs: 3_000 }).finally(() => {
      isSet = true
    })
    await sim.settle(Promise.all([setting, ...loops]))
    expect(await sim.keys()).toEqual(['lease/bucket', 'r/bucket', 'warm'])
  },
)

test('a call that gets no response fails in time, and takes its token at most once', async () => {
  const [a, b] = await start(2)
  const [limiter, other] = [await open(a!), await open(b!)]
  await sim.settle(limiter.take())
  sim.cut(a!)
  const startMs = sim.now
  expect(await sim.failure(limiter.take({ timeoutMs: 500 }))).toMatchObject({
    code: 'unavailable',
    timeoutReason: 'unavailable',
  })
  expect(sim.now - startMs).toBeLessThan(600)
  sim.heal()
  await sim.run(10_000)
  expect([998, 999]).toContain(await sim.settle(other.available()))
})

test.each([
  ['request', 999],
  ['response', 998],
])('a call whose %s is lost with its connection takes one token', async (lost, leftMeanwhile) => {
  const [a, b] = await start(2)
  const [limiter, other] = [await open(a!), await open(b!)]
  await sim.settle(limiter.take())
  const [client, member] = [a!.name, sim.members.machines[0]!.name]
  if (lost === 'request') sim.members.network.cut(client, member)
  else a!.link.dropsMessages = true
  const taking = limiter.take({ timeoutMs: 60_000 })
  await sim.run(500)
  expect(await sim.settle(other.available())).toBe(leftMeanwhile)
  sim.members.network.breakConnections(client)
  a!.link.dropsMessages = false
  sim.heal()
  expect(await sim.settle(taking)).toMatchObject({ granted: true, remaining: 998 })
  expect(await sim.settle(other.available())).toBe(998)
})

test('each permit takes one token while the leader is killed', async () => {
  const limiters: RateLimiter[] = []
  for (const worker of await start(4, 3)) limiters.push(await open(worker, { ...SLOW, burst: 200 }))
  const left: number[] = []
  const drain = async (limiter: RateLimiter) => {
    for (let got = await limiter.take(); got.granted; got = await limiter.take())
      left.push(got.remaining)
  }
  const draining = Promise.all(limiters.map(drain))
  await sim.until('permits', () => left.length > 50)
  await sim.members.kill(await sim.members.leader())
  await sim.settle(draining)
  expect(left.sort((x, y) => x - y)).toEqual(Array.from({ length: 200 }, (_, i) => i))
})
