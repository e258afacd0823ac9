/**
 * Canaries: known bugs that are inserted into the compiled code to prove that the simulation finds
 * them.
 *
 * A canary replaces text in compiled files while they are loaded (register.ts). Only processes with
 * the environment variable `CONCLAVE_CANARY` do this; production code has no switch for it.
 */

import { drawBasePlan } from '../plans/draw-plan.js'
import type { Plan } from '../plans/plan.js'
import { WORKLOAD_PLANS, type WorkloadName } from '../plans/workload-plans.js'
import { applyFocus, type Focus } from './focus.js'

/** Replaces a text in a compiled file. */
export interface Patch {
  /** Path in the compiled code, such as `server/raft/core.js`. */
  readonly file: string
  /** Text that occurs exactly once in the file. */
  readonly find: string
  readonly replace: string
}

/** A known bug. */
export interface Canary {
  /** Lower case with hyphens. */
  readonly name: string
  /** Where the bug was found, if it is known from elsewhere, and what it does. */
  readonly description: string
  readonly patches: readonly Patch[]
  /**
   * Overrides for the plan, which holds the settings of one run. Not needed if any run can find the
   * bug.
   */
  readonly focus?: Focus
  /** Set if the search needs the plans of `--workload`. */
  readonly workload?: WorkloadName
  /** Maximum number of seeds that a search for the bug tries. */
  readonly seedsMax: number
}

/** Creates the plan for a seed in the search for a canary. */
export function createCanaryPlan(
  { focus, workload: own }: Canary,
  seed: number,
  workload = own,
): Plan {
  if (workload) return WORKLOAD_PLANS[workload](seed)
  const plan = drawBasePlan(seed)
  return focus === undefined ? plan : applyFocus(plan, focus)
}
