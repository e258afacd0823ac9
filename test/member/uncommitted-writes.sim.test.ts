/** A member whose database has too many uncommitted writes to apply the next entry. */

import { afterEach, expect, test } from '@jest/globals'
import { Simulation } from '../simulator/simulation.js'

/** Time in milliseconds after which the database commits a write unasked. */
const COMMIT_INTERVAL_MS = 100

let simulation: Simulation

afterEach(() => simulation.stop())

test.each([1, 3])('a cluster of %i commits without waiting for the interval', async (members) => {
  simulation = await Simulation.start({ members, tuning: { backendUncommittedBytesMax: 1_000 } })
  const { kv } = simulation.process('writer').connect()
  await simulation.runUntilSettled(kv.put('connected', ''))
  const puts = 20
  const putAll = async () => {
    const startedAtMs = simulation.clock.now()
    for (let i = 0; i < puts; i++) await kv.put(`k${i}`, 'x'.repeat(2_000))
    return simulation.clock.now() - startedAtMs
  }
  const virtualMs = await simulation.runUntilSettled(putAll())
  expect(virtualMs / puts).toBeLessThan(COMMIT_INTERVAL_MS / 4)
})
