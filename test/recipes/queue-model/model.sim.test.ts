/** Random calls that overlap with each other, with claims and with crashes behave like the model. */

import { test } from '@jest/globals'
import { listSeeds } from '../../support/depth.js'
import fc from '../../support/fast-check.js'
import { plans } from './plans.js'
import { runPlan } from './run-plan.js'

/** A call to `run` missed its cancellation when the worker crashed and the id was used again. */
const FAILED_SEEDS = [1149]

test.each([...FAILED_SEEDS, ...listSeeds(10, 40)])('the plan of seed %d', (seed) =>
  fc.assert(fc.property(plans, runPlan), {
    seed,
    numRuns: 1,
    plugins: [fc.unbiased()],
  }),
)
