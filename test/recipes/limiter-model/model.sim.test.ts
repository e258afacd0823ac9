/** Random calls that overlap with each other, with restarts and with outages behave like the model. */

import { test } from '@jest/globals'
import { listSeeds } from '../../support/depth.js'
import fc from '../../support/fast-check.js'
import { plans } from './plans.js'
import { runPlan } from './run-plan.js'

const FAILED_SEEDS = [
  // After a reset, one of two concurrent calls was refused by the count from before.
  351,
  // A window that was lowered and raised counted its permits twice.
  16_280_132,
  // A read that overlapped a withdrawal made the process forget that withdrawal in an outage.
  10_250_300,
  // On a full store, a read made the shared and the own permits of a bucket refill side by side.
  20_193_810,
]

test.each([...FAILED_SEEDS, ...listSeeds(40, 200)])('the plan of seed %d', (seed) =>
  fc.assert(fc.property(plans, runPlan), { seed, numRuns: 1, plugins: [fc.unbiased()] }),
)
