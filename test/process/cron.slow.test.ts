/** A short round of `npm run cron-fleet`. */

import { expect, test } from '@jest/globals'
import { byDepth, FIRST_SEED } from '../support/depth.js'
import { runFleet } from './cron/fleet.js'

/** The seed of the full run draws every kind of fault. */
const SEED = byDepth(FIRST_SEED, 5)
const SECONDS = 20

test('no tick runs twice while workers are killed or paused, or have a wrong clock', async () => {
  const report = await runFleet({ seed: SEED, seconds: SECONDS })
  expect(report.violations).toEqual([])
  expect(Object.keys(report.faults).length).toBeGreaterThanOrEqual(byDepth(1, 3))
  for (const runs of Object.values(report.runs)) expect(runs).toBeGreaterThan(5)
}, 300_000)
