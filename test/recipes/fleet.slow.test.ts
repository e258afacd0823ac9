/** Runs every recipe with 1, 10 and 100 clients, and checks requests, events and fairness. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { FleetSimulation } from '../support/simulated-cluster/fleet-simulation.js'
import { FLEET_ROWS } from './fleet-rows.js'

let sim: FleetSimulation

beforeEach(async () => {
  sim = await FleetSimulation.start()
})
afterEach(() => sim.stop())

describe.each(FLEET_ROWS)('$name', (row) => {
  test.each([1, 10, 100])('with %i clients', async (count) => {
    const fleet = await sim.addFleet(count, row.server)
    const operations = await sim.settle(
      Promise.all(fleet.map(({ client }, i) => row.start(client, i, count))),
    )
    // The first call grants leases and fills caches.
    await sim.settle(Promise.all(operations.map((operation) => operation())))
    const result = await sim.drive(operations, Math.max(10, 3 * count, Math.min(100, 10 * count)))
    for (const cost of ['requests', 'events'] as const) {
      const bound = row[cost]
      expect(result[cost]).toBeLessThanOrEqual(typeof bound === 'number' ? bound : bound(count))
    }
    expect(result.fairness).toBeGreaterThanOrEqual(0.9)
  })
})
