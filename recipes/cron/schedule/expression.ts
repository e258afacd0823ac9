/**
 * Parses a cron expression with five, six or seven fields.
 *
 * A `+` before the day of the week requires both day fields to match, regardless of the `dayMatch`
 * option.
 */

import { invalidArgument } from '../../../client/internal.js'
import { CivilPattern, type PatternFields } from './civil-pattern.js'
import { type FieldName, getFieldSpecs } from './fields.js'
import { type Field, parseField } from './parse-field.js'

/** Options that affect an expression. */
export interface ExpressionOptions {
  /** Name from which the value of `H` is derived. */
  readonly name: string | undefined
  /** Whether a day must match one of the two day fields, or both, if both are restricted. */
  readonly dayMatch: 'or' | 'and'
}

/** A parsed expression. */
export interface Expression {
  readonly pattern: CivilPattern
  /**
   * Whether the minute or the hour begins with `*`. Such an expression runs at intervals, and clock
   * changes do not affect it.
   */
  readonly isInterval: boolean
}

/** @throws {ConclaveError} `invalid-argument`: a field is invalid, or no day ever matches. */
export function parseExpression(text: string, options: ExpressionOptions): Expression {
  const words = [...text.matchAll(/\S+/g)]
  const specs = getFieldSpecs(words.length)
  if (specs === undefined)
    throw invalidArgument(
      `The schedule '${text}' has ${words.length} fields. Use 5 (minute, hour, day of month, month, day of week), 6 (second first) or 7 (year last), or a nickname such as @daily.`,
    )
  const fields: Partial<Record<FieldName, Field>> = {}
  let { dayMatch } = options
  for (const [i, spec] of specs.entries()) {
    const { 0: word, index } = words[i]!
    const isBoth = spec.name === 'day of week' && word.startsWith('+')
    if (isBoth) dayMatch = 'and'
    const [start, column] = isBoth ? [1, index + 2] : [0, index + 1]
    const place = { text: word.slice(start), column, expression: text }
    fields[spec.name] = parseField({ ...place, spec, name: options.name })
  }
  const pattern = new CivilPattern(
    { second: SECOND_ZERO, year: EVERY_YEAR, ...fields } as PatternFields,
    dayMatch,
  )
  if (pattern.next(0) === undefined)
    throw invalidArgument(
      `The schedule '${text}' never runs: its month, day of month and day of week never coincide.`,
    )
  return { pattern, isInterval: fields.minute!.isWild || fields.hour!.isWild }
}

const SECOND_ZERO: Field = { values: [0], rules: [], isWild: false }
const EVERY_YEAR: Field = { values: [], rules: [], isWild: true }
