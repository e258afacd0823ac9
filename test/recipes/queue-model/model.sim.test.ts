/** Random calls that overlap with each other, with claims and with crashes behave like the model. */

import { test } from '@jest/globals'
import fc from 'fast-check'
import { plans } from './plans.js'
import { runPlan } from './run-plan.js'

const { MODEL_FROM = 1, MODEL_SEEDS = 40 } = process.env
/** A call to `run` missed its cancellation when the worker crashed and the id was used again. */
const FAILED_SEEDS = [1149]
const seeds = Array.from({ length: Number(MODEL_SEEDS) }, (_, i) => Number(MODEL_FROM) + i)

test.each([...FAILED_SEEDS, ...seeds])('the plan of seed %d', (seed) =>
  fc.assert(fc.asyncProperty(plans, runPlan), {
    seed,
    numRuns: 1,
    unbiased: true,
    includeErrorInReport: true,
  }),
)
