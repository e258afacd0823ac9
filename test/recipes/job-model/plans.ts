/** Draws what the model test does to one job. */

import * as fc from 'fast-check'
import type { JobOptions } from '../../../recipes/index.js'

export const HOUR_MS = 3_600_000

const WEIGHTS = {
  succeed: 8,
  fail: 4,
  nextHour: 8,
  trigger: 3,
  backfill: 2,
  pause: 2,
  resume: 3,
  stop: 1,
  crash: 1,
  start: 4,
  downtime: 1,
  follow: 2,
  cancel: 1,
  change: 3,
  remove: 1,
  rerun: 4,
}

/** A schedule, or the number of hours to a single time. */
export type When = string | number

export interface Settings {
  /** `declared`: by a coordinator. `put`: by another process, with `after`. */
  readonly form: 'declared' | 'put'
  readonly when: When
  /** Hours from the start to `endMs`. */
  readonly endHours?: number
  readonly options: Pick<
    JobOptions,
    'overlap' | 'catchUp' | 'catchUpMax' | 'attemptsMax' | 'recover' | 'historyMax' | 'runsMax'
  >
}

/** A step ignores the fields that its kind does not need. */
export interface Step {
  readonly kind: keyof typeof WEIGHTS
  readonly when: When
  /** A number of ticks, or the position of a row. */
  readonly count: number
}

export interface Plan {
  readonly settings: Settings
  readonly steps: readonly Step[]
}

const when = fc.constantFrom<When>(
  ...['0 * * * *', '0 * * * *', '0 */2 * * *', '0 */3 * * *', '@manually'],
  ...[1, 2],
)

const options = fc.record<Settings['options']>({
  overlap: fc.constantFrom(
    ...(['skip', 'buffer-one', 'buffer-all', 'allow', 'terminate-other'] as const),
    ...Array<undefined>(5),
  ),
  catchUp: fc.constantFrom(undefined, undefined, 'skip', 'one', 'all', 'all'),
  catchUpMax: fc.constantFrom(undefined, undefined, 2),
  attemptsMax: fc.constantFrom(undefined, 1, 2, 3),
  recover: fc.constantFrom(undefined, undefined, undefined, 'mark-lost', 'rerun'),
  historyMax: fc.constantFrom(1_000, 1_000, 1_000, 1, 0),
  runsMax: fc.constantFrom(3, ...Array<undefined>(7)),
})

const step = fc.record<Step>({
  kind: fc.constantFrom(
    ...Object.entries(WEIGHTS).flatMap(([kind, weight]) => Array(weight).fill(kind)),
  ),
  when,
  count: fc.integer({ min: 1, max: 4 }),
})

/** Plans of up to 70 steps. */
export const plans = fc.record<Plan>({
  settings: fc.record({
    form: fc.constantFrom('declared', 'put'),
    when,
    endHours: fc.constantFrom(3, 8, 1_000, 1_000, 1_000),
    options,
  }),
  steps: fc.array(step, { maxLength: 70, size: 'max' }),
})
