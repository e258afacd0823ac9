/**
 * Runs every recipe with 1, 10 and 100 clients, and checks requests, events and fairness. Also
 * checks that a call costs the member no more after many earlier calls.
 */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { sleep } from '../../client/internal.js'
import { byDepth, sampleCases } from '../support/depth.js'
import { FleetSimulation } from '../support/simulated-cluster/fleet-simulation.js'
import { DELETING_ROWS, FLEET_ROWS } from './fleet-rows.js'
import { listRecipePages } from './recipe-pages.js'

/** Time in which the work that follows a call ends, in milliseconds. */
const SETTLE_MS = 900

/** Numbers of earlier calls at which the cost of a call is compared. */
const AGES = byDepth([20, 80], [1_000, 10_000])
const MEASURED_CALLS = byDepth(20, 200)
/** Time in which the markers of earlier calls expire, in milliseconds. A short run ends before. */
const EXPIRY_MS = byDepth(0, 90_000)

let sim: FleetSimulation

beforeEach(async () => {
  sim = await FleetSimulation.start()
})
afterEach(() => sim.stop())

describe.each(FLEET_ROWS)('$name', (row) => {
  test.each(byDepth([1, 10], [1, 10, 100]))('with %i clients', async (count) => {
    const fleet = await sim.addFleet(count, row.server)
    const operations = await sim.settle(
      Promise.all(fleet.map(({ client }, i) => row.start(client, i, count))),
    )
    // The first call grants leases and fills caches.
    await sim.settle(Promise.all(operations.map((operation) => operation())))
    await sim.run(SETTLE_MS)
    const all = () => Promise.all(operations.map((operation) => operation()))
    const result = row.isBurst
      ? await sim.drive([() => all().then(() => sleep(fleet[0]!.clock, SETTLE_MS))], 1)
      : await sim.drive(operations, Math.max(3 * count, Math.min(100, 10 * count)))
    for (const cost of ['requests', 'events'] as const) {
      const bound = row[cost]
      expect(result[cost] / (row.isBurst ? count : 1)).toBeLessThanOrEqual(
        typeof bound === 'number' ? bound : bound(count),
      )
    }
    expect(result.fairness).toBeGreaterThanOrEqual(0.9)
  })
})

test.each([...sampleCases(FLEET_ROWS, 2), ...DELETING_ROWS])(
  '$name visits no more keys after many calls',
  async (row) => {
    const [worker] = await sim.addFleet(1, row.server)
    const operation = await sim.settle(Promise.resolve(row.start(worker!.client, 0, 1)))
    const { store } = (await sim.members.leader()).member!.machine
    let calls = 0
    const callUntil = async (count: number) => {
      for (; calls < count; calls += 10) await sim.drive([operation], 10)
      await sim.run(SETTLE_MS)
      return store.visitedKeys
    }
    const visits: number[] = []
    for (const age of AGES) {
      await callUntil(age - 10)
      await sim.run(EXPIRY_MS)
      const before = await callUntil(age)
      visits.push(((await callUntil(age + MEASURED_CALLS)) - before) / MEASURED_CALLS)
    }
    expect(store.compactRevision).toBeLessThanOrEqual(0)
    // Periodic work, such as pruning, may fall into only one of the measurements.
    expect(visits[1]).toBeLessThanOrEqual(1.1 * visits[0]! + 1)
  },
)

test('every recipe has a row', () => {
  const pages = listRecipePages()
  expect(new Set(FLEET_ROWS.map(({ name }) => `${name.split(',')[0]}.md`))).toEqual(new Set(pages))
})
