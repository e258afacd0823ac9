/** Random calls on a job, between deploys, crashes and downtime, behave like the model. */

import { test } from '@jest/globals'
import { listSeeds } from '../../support/depth.js'
import fc from '../../support/fast-check.js'
import { plans } from './plans.js'
import { runPlan } from './run-plan.js'

test.each(listSeeds(20, 200))('the plan of seed %d', (seed) =>
  fc.assert(fc.property(plans, runPlan), { seed, numRuns: 1, plugins: [fc.unbiased()] }),
)
