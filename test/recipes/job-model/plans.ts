/** Draws what the model test does to one job. */

import * as fc from 'fast-check'
import type { JobOptions } from '../../../recipes/index.js'

export const HOUR_MS = 3_600_000

const WEIGHTS = {
  succeed: 8,
  fail: 4,
  nextHour: 8,
  endJitter: 2,
  downtime: 1,
  trigger: 3,
  backfill: 2,
  follow: 2,
  rerun: 4,
  pause: 2,
  resume: 3,
  cancel: 1,
  start: 4,
  deploy: 3,
  change: 3,
  remove: 1,
  stop: 3,
  crash: 1,
  cut: 1,
  heal: 2,
}

/** The options that the model knows, apart from the times. */
export type Options = Pick<
  JobOptions,
  | ('overlap' | 'catchUp' | 'catchUpMax' | 'attemptsMax' | 'recover')
  | ('runsMax' | 'pauseOnFailure' | 'jitterMs' | 'windowMs')
>

/** `when` is a schedule or a single time, and `data` the number of the version. */
export type Declaration = Options &
  Readonly<{ when: string | number; data: number; startMs?: number; endMs?: number }>

/** A version of the job. It keeps the fields of the one before that it does not have. */
export interface Version {
  /** A schedule, or the number of hours to a single time. */
  readonly when?: string | number
  /** Hours from now to `startMs`, and from there to `endMs`. */
  readonly bounds?: readonly [number | undefined, number | undefined]
  readonly options?: Options
}

export interface Settings {
  /** `declared`: by each coordinator. `put`: by another process, with `after`. */
  readonly form: 'declared' | 'put'
  readonly nodes: number
  readonly historyMax: number
  readonly version: Version
}

/** A step ignores the fields that its kind does not need. */
export interface Step {
  readonly kind: keyof typeof WEIGHTS
  /** A new version, or how many versions to go back from the latest. */
  readonly version?: Version | number
  /** A number of ticks, or the position of a row, a run or an instance. */
  readonly count: number
  /** How another instance misses the step for a few seconds. */
  readonly lag?: 'cut' | 'blocked' | undefined
}

export interface Plan {
  readonly settings: Settings
  readonly steps: readonly Step[]
}

/** Draws one of the values, or `undefined` with the weight of `unset` values. */
function optional<const T>(unset: number, ...values: T[]): fc.Arbitrary<T | undefined> {
  return fc.constantFrom(...Array<undefined>(unset), ...values)
}

const fields = {
  when: fc.constantFrom('0 * * * *', '@hourly', '0 */2 * * *', '0 */3 * * *', '@manually', 1, 2),
  bounds: fc.tuple(optional(5, 2), optional(4, 0, 3, 8)),
  options: fc.record<Options>({
    overlap: optional(
      6,
      ...(['skip', 'buffer-one', 'buffer-all', 'allow'] as const),
      ...(['cancel-other', 'terminate-other'] as const),
    ),
    catchUp: optional(2, 'skip', 'one', 'all', 'all'),
    catchUpMax: optional(2, 2),
    windowMs: optional(3, 1.75 * HOUR_MS),
    attemptsMax: optional(1, 1, 2, 3),
    recover: optional(3, 'mark-lost', 'rerun'),
    runsMax: optional(7, 3),
    pauseOnFailure: optional(4, true),
    jitterMs: optional(2, HOUR_MS / 12),
  }),
}

const step = fc.record<Step>({
  kind: fc.constantFrom(
    ...Object.entries(WEIGHTS).flatMap(([kind, weight]) => Array(weight).fill(kind)),
  ),
  version: fc.oneof(
    fc.integer({ min: 0, max: 2 }),
    fc.record({ when: fields.when }),
    fc.record(fields, { requiredKeys: [] }),
  ),
  count: fc.integer({ min: 1, max: 6 }),
  lag: optional(10, 'cut', 'blocked'),
})

/** Plans of up to 70 steps. */
export const plans = fc.record<Plan>({
  settings: fc.record({
    form: fc.constantFrom('declared', 'declared', 'put'),
    nodes: fc.constantFrom(1, 1, 1, 1, 2),
    historyMax: fc.constantFrom(1_000, 1_000, 1_000, 1, 0),
    version: fc.record(fields),
  }),
  steps: fc.array(step, { maxLength: 70, size: 'max' }),
})

/** Identifies an attempt. */
export function toText(run: { scheduledMs: number; cause: string; attempt: number }, note: string) {
  return `${new Date(run.scheduledMs).toISOString()} ${run.cause} #${run.attempt} ${note}`
}
