/** Permits that become free together are granted together. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { type Permit, Semaphore } from '../index.js'

const ROUND_TRIP_MS = 100

let sim: RecipeSimulation
let granted: Permit[]

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  granted = []
})
afterEach(() => sim.stop())

/** Takes all permits, and lets ten processes queue for more. */
async function fill(limit: number, waiters: number) {
  const semaphores = Array.from({ length: 10 }, (_, i) => {
    const { client, link } = sim.worker(`w${i}`)
    link.distanceMs = ROUND_TRIP_MS
    return new Semaphore(client, 's', { limit })
  })
  const acquire = (length: number) =>
    Array.from({ length }, (_, i) => semaphores[i % 10]!.acquire())
  const held = await sim.settle(Promise.all(acquire(limit)))
  for (const wait of acquire(waiters)) wait.then((permit) => granted.push(permit)).catch(() => {})
  await sim.run(5 * ROUND_TRIP_MS)
  return { held, semaphore: semaphores[0]! }
}

const countTxns = () => sim.workers.reduce((sum, { calls }) => sum + (calls.get('Txn') ?? 0), 0)

test.each([0, 3])(
  '50 permits, freed %d ms apart, are granted within 6 round trips',
  async (gapMs) => {
    const { held } = await fill(50, 70)
    const before = countTxns()
    for (const permit of held) {
      void permit.release()
      if (gapMs > 0) await sim.run(gapMs)
    }
    await sim.run(6 * ROUND_TRIP_MS)
    expect(granted).toHaveLength(50)
    expect(countTxns() - before).toBeLessThanOrEqual(2 * 50 + 5)
  },
)

test('a higher limit grants more waiters than one transaction wakes', async () => {
  const { semaphore } = await fill(1, 80)
  await sim.settle(semaphore.setLimit(71))
  await sim.run(8 * ROUND_TRIP_MS)
  expect(granted).toHaveLength(70)
})

test('waking leaves the owner and the lease of each claim as they are', async () => {
  const { held, semaphore } = await fill(5, 8)
  const read = async () =>
    (await sim.settle(semaphore.participants())).map(({ owner, leaseId }) => `${owner} ${leaseId}`)
  const before = await read()
  for (const permit of held) void permit.release()
  await sim.run(6 * ROUND_TRIP_MS)
  expect(await read()).toEqual(before.slice(5))
})
