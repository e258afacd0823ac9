/** Ranges and names of the fields of an expression. */

import { YEAR_MAX, YEAR_MIN } from './civil-time.js'

export type FieldName =
  'second' | 'minute' | 'hour' | 'day of month' | 'month' | 'day of week' | 'year'

/** What a field accepts. */
export interface FieldSpec {
  readonly name: FieldName
  readonly min: number
  /** For the day of the week, this is 7, which also means Sunday. */
  readonly max: number
  /** Number of distinct values. */
  readonly size: number
  /**
   * Names of the values, starting with that of `min`, in lower case. An expression may also use
   * their first three letters.
   */
  readonly names: readonly string[]
  /**
   * Highest value that `H`, a value derived from the job's name, may stand for; undefined if the
   * field does not accept `H`.
   */
  readonly hashMax: number | undefined
  /** Accepted syntax, for error messages. */
  readonly allowed: string
}

const MONTHS =
  'january february march april may june july august september october november december'
const DAYS = 'sunday monday tuesday wednesday thursday friday saturday'
const LISTS = 'a-b, */n, a-b/n, a/n, and lists of these'

function createFieldSpec(
  name: FieldName,
  min: number,
  max: number,
  more: Partial<FieldSpec> = {},
): FieldSpec {
  const defaults = { size: max - min + 1, names: [], hashMax: max }
  return { name, min, max, ...defaults, allowed: `${min}-${max}, *, ${LISTS}; H`, ...more }
}

const MINUTE_TO_WEEKDAY = [
  createFieldSpec('minute', 0, 59),
  createFieldSpec('hour', 0, 23),
  createFieldSpec('day of month', 1, 31, {
    // Days that every month has.
    hashMax: 28,
    allowed: `1-31, *, ?, ${LISTS}; L, L-n, nW, LW; H`,
  }),
  createFieldSpec('month', 1, 12, {
    names: MONTHS.split(' '),
    allowed: `1-12, jan-dec, *, ${LISTS}; H`,
  }),
  createFieldSpec('day of week', 0, 7, {
    size: 7,
    names: DAYS.split(' '),
    hashMax: 6,
    allowed: `0-7 (0 and 7 are Sunday), sun-sat, *, ?, ${LISTS}; nL, n#k with k from 1 to 5; H; a + before all`,
  }),
] as const
const SECOND = createFieldSpec('second', 0, 59)
const YEAR = createFieldSpec('year', YEAR_MIN, YEAR_MAX, {
  hashMax: undefined,
  allowed: `${YEAR_MIN}-${YEAR_MAX}, *, ${LISTS}`,
})

/**
 * Returns the fields of an expression with `count` fields, in order. Undefined if no expression has
 * that many.
 */
export function getFieldSpecs(count: number): readonly FieldSpec[] | undefined {
  if (count === 5) return MINUTE_TO_WEEKDAY
  if (count === 6) return [SECOND, ...MINUTE_TO_WEEKDAY]
  if (count === 7) return [SECOND, ...MINUTE_TO_WEEKDAY, YEAR]
  return undefined
}
