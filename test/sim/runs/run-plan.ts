/** Runs one plan in a simulation and checks the result. */

import type { Plan } from '../plans/plan.js'
import { StepLimitError } from './first-violation.js'
import { ResetRun } from './reset-run.js'
import type { SimulationOptions, SimulationResult } from './run-types.js'
import { RunawayRun } from './runaway-run.js'
import { SimulationRun } from './simulation-run.js'

/** Most plans take fewer than a million steps. The report of a batch shows its longest run. */
const STEPS_MAX = 20_000_000

/** Runs a plan. Never rejects: an unexpected error counts as a violation. */
export async function runPlan(
  plan: Plan,
  options: SimulationOptions = {},
): Promise<SimulationResult> {
  const { stepsMax = STEPS_MAX } = options
  let steps = 0
  const onStep = () => {
    if (++steps > stepsMax) throw new StepLimitError(`The run did not end within ${stepsMax} steps`)
    options.onStep?.()
  }
  const result = await startRun(plan, { ...options, onStep })
  return { ...result, steps }
}

function startRun(plan: Plan, options: SimulationOptions): Promise<SimulationResult> {
  const { resets, runaway } = plan
  if (runaway && !resets) return new RunawayRun(plan, runaway, options).run()
  return (resets ? new ResetRun(plan, resets, options) : new SimulationRun(plan, options)).run()
}
