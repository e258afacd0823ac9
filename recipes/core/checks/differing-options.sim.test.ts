/** One process uses a name with different options. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { silentLog } from '../../../client/host/log.js'
import type { Client } from '../../../client/index.js'
import { RecipeSimulation } from '../../../test/support/simulated-cluster/recipe-simulation.js'
import { type RateLimit, RateLimiter, Semaphore, Topic } from '../../index.js'

const FAST = { limit: 2, intervalMs: 1_000 }
const SLOW = { limit: 3, intervalMs: 3_600_000 }

let sim: RecipeSimulation
let client: Client
let warnings: string[]

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  warnings = []
  client = sim.worker('a', { ...silentLog, warn: (text) => void warnings.push(text) }).client
})
afterEach(() => sim.stop())

const take = (rate: RateLimit, by = client) =>
  sim.settle(new RateLimiter(by, 'n', rate).tryAcquire())

test.each([
  [FAST, SLOW],
  [SLOW, FAST],
])('the rates %j and %j both hold, also for other processes', async (first, second) => {
  let passed = 0
  for (let i = 0; i < 6; i++) {
    if ((await take(first)) && (await take(second))) passed++
    await sim.run(1_000)
  }
  expect(passed).toBe(3)
  expect([await take(FAST), await take(FAST), await take(FAST)]).toEqual([true, true, false])
  await sim.run(15_000)
  expect(await take(SLOW, sim.worker('b').client)).toBe(false)
  await sim.settle(new RateLimiter(client, 'n', SLOW).setLimit(FAST))
  await sim.run(1_000)
  expect(await take(SLOW)).toBe(true)
})

test.each<[string, (n: number) => Promise<unknown>]>([
  ['rate limiter', (limit) => new RateLimiter(client, 'n', { ...SLOW, limit }).take()],
  ['semaphore', (limit) => new Semaphore(client, 'n', { limit }).using(() => {})],
  ['topic', (count) => new Topic(client, 'n', { retention: { count } }).publish(1)],
])('a %s warns once if its options keep changing', async (noun, use) => {
  for (const n of [5, 5, 9, 9]) await sim.settle(use(n))
  expect(warnings).toEqual([])
  for (const n of [5, 9, 5]) await sim.settle(use(n))
  expect(warnings).toEqual([expect.stringContaining(`uses the ${noun} 'n' with`)])
})
