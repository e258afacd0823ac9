/**
 * Makes the plan, or settings, of a failing run as small as possible while the run still violates
 * the same rule (delta debugging, Zeller and Hildebrandt 2002).
 *
 * Each reduction is applied until it finds no smaller plan that fails. Then all reductions are
 * tried again, until a whole round finds nothing smaller. Candidates are tried concurrently, and
 * the smallest that fails is used, so the result does not depend on timing.
 */

import type { Plan } from '../plans/plan.js'
import type { Reduction } from './reductions.js'

/** Options for {@link shrink}. */
export interface ShrinkOptions {
  readonly plan: Plan
  readonly reductions: readonly Reduction[]
  /** Whether a plan violates the same rule as the original. */
  fails(plan: Plan): Promise<boolean>
  /** Number of concurrent candidates. */
  readonly width: number
  /** Called before candidates are tried. Return false to stop. */
  shouldContinue(): boolean
  /** Called with every smaller plan. */
  onSmaller?(plan: Plan, name: string): void
}

/** Reduces a plan. @returns the smallest failing plan that was found. */
export async function shrink(options: ShrinkOptions): Promise<Plan> {
  const tried = new Set<string>()
  let plan = options.plan
  for (let before: Plan | undefined; before !== plan && options.shouldContinue();) {
    before = plan
    for (const reduction of options.reductions) plan = await reduce(plan, reduction, tried, options)
  }
  return plan
}

/** Applies one reduction until it finds no smaller plan. */
async function reduce(
  plan: Plan,
  reduction: Reduction,
  tried: Set<string>,
  options: ShrinkOptions,
): Promise<Plan> {
  let smallest = plan
  for (let next: Plan | undefined = plan; next !== undefined;) {
    next = await firstFailing(reduction.smaller(smallest), tried, options)
    if (next === undefined) break
    smallest = next
    options.onSmaller?.(smallest, reduction.name)
  }
  return smallest
}

/** Returns the smallest candidate that fails. Skips plans that have already been tried. */
async function firstFailing(
  candidates: readonly Plan[],
  tried: Set<string>,
  { fails, width, shouldContinue }: ShrinkOptions,
): Promise<Plan | undefined> {
  const untried = candidates.filter((plan) => !tried.has(JSON.stringify(plan)))
  for (let at = 0; at < untried.length && shouldContinue(); at += width) {
    const some = untried.slice(at, at + width)
    for (const plan of some) tried.add(JSON.stringify(plan))
    const failed = await Promise.all(some.map(fails))
    const first = failed.indexOf(true)
    if (first >= 0) return some[first]
  }
  return undefined
}
