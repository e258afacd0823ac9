/** Tests that clients notice when the store is replaced, and continue with the new one. */

import { expect, test } from '@jest/globals'
import { sampleCases } from '../../support/depth.js'
import { drawPlan } from '../plans/draw-plan.js'
import type { ResetPlan } from '../plans/plan.js'
import { runPlan } from './run-plan.js'

const CASES: [number, ResetPlan][] = [
  [1, { kind: 'emptied', times: 2 }],
  [2, { kind: 'restored', times: 2 }],
  // Regression: the pipeline kept asking two of three members for a session that no member had.
  [12, { kind: 'restored', times: 1 }],
  // A response from the old store starts a cron run after its members have stopped.
  [9400351, { kind: 'emptied', times: 3 }],
]

test.each(sampleCases(CASES, 1))(
  'clients continue after the store is replaced (seed %i, %j)',
  async (seed, resets) => {
    const { violation, faults } = await runPlan({ ...drawPlan(seed), resets })
    expect(violation).toBeUndefined()
    expect(faults).toEqual({ [resets.kind]: resets.times })
  },
)
