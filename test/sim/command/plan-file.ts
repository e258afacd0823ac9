/**
 * Reads plans from files. A plan holds the settings of one run. A file contains either a plan alone
 * or a stored failure with its plan.
 */

import { readFileSync } from 'node:fs'
import { UsageError } from '../../support/command-line.js'
import { drawBasePlan } from '../plans/draw-plan.js'
import type { Plan } from '../plans/plan.js'
import { WORKLOAD_PLANS } from '../plans/workload-plans.js'
import type { Job } from './job.js'
import type { Subject } from './options.js'

/** A stored failure in `test/sim/seeds/<rule>-<seed>.json`. */
export interface StoredPlan {
  readonly seed: number
  /** The violated rule. */
  readonly rule: string
  /** Description of the bug. */
  readonly description: string
  readonly plan: Plan
}

/** Reads a file, or draws the plan of a workload. @throws UsageError if the file has no valid plan. */
export function resolveSubject(subject: Subject): Job['subject'] {
  if ('file' in subject) return { plan: readPlan(subject.file) }
  return subject.workload
    ? { plan: WORKLOAD_PLANS[subject.workload](subject.seed) }
    : { seed: subject.seed }
}

/** Reads a plain or stored plan. @throws UsageError if the file has no valid plan. */
export function readPlan(file: string): Plan {
  let value: unknown
  try {
    value = JSON.parse(readFileSync(file, 'utf8'))
  } catch (error) {
    throw new UsageError(`Cannot read a plan from ${file}: ${(error as Error).message}`)
  }
  const plan = typeof value === 'object' && value !== null && 'plan' in value ? value.plan : value
  const hint = 'create one with npm run sim -- --seed 1 --print-plan'
  if (!(isRecord(plan) && 'seed' in plan && 'faults' in plan))
    throw new UsageError(`${file} has no plan: ${hint}`)
  const wrong = [...findMissingFields(plan, drawBasePlan(1))]
  if (wrong.length === 0) return plan as unknown as Plan
  const named = wrong.slice(0, NAMED_MAX).join(', ')
  const rest = wrong.length > NAMED_MAX ? ` and ${wrong.length - NAMED_MAX} more` : ''
  throw new UsageError(`The plan in ${file} has no valid ${named}${rest}: ${hint}`)
}

/** Maximum number of fields in an error message. */
const NAMED_MAX = 8

/** Fields that may be null or a partial object. */
const NULLABLE_FIELDS = /^(tuning|stutter|beyondPromise|faults\..+)$/
/** Fields that are off if they are missing, so that a new fault or workload breaks no stored plan. */
const OPTIONAL_FIELDS = /^(faults\..+|work\.weights\..+|member\.autoCompactionRetention)$/

/** Yields the fields of a drawn plan that are missing in `plan` or have a different type there. */
function* findMissingFields(
  plan: Readonly<Record<string, unknown>>,
  drawn: object,
  path = '',
): Generator<string> {
  for (const [field, example] of Object.entries(drawn)) {
    const name = path + field
    const value = plan[field]
    if (value === undefined && OPTIONAL_FIELDS.test(name)) continue
    if (NULLABLE_FIELDS.test(name)) {
      if (value === undefined) yield name
    } else if (typeof value !== typeof example) yield name
    else if (isRecord(example))
      if (isRecord(value)) yield* findMissingFields(value, example, `${name}.`)
      else yield name
  }
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null
}
