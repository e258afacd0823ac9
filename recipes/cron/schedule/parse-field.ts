/**
 * Parses one field of an expression: a comma-separated list of parts.
 *
 * | part | values |
 * | --- | --- |
 * | `*`, `?` | all; `?` in day fields only |
 * | `a` | a single value |
 * | `a-b` | from a to b; wraps around if b is less (`fri-mon`, `22-2`) |
 * | `*` or `a-b` with `/n` | every nth of them, starting with the first |
 * | `a/n` | every nth from a to the end of the field |
 * | `H`, `H(a-b)` | one value of the field or range, selected by a hash of the name |
 * | `H/n`, `H(a-b)/n` | every nth value, starting with one selected by a hash of the name |
 *
 * Day fields also accept `L`, `L-n`, `nW`, `LW`, `nL` and `n#k`; see day-rules.ts.
 */

import type { ConclaveError } from '../../../client/index.js'
import { invalidArgument } from '../../../client/internal.js'
import {
  beforeLast,
  type DayRule,
  lastWeekday,
  lastWorkday,
  nthWeekday,
  workdayNearest,
} from './day-rules.js'
import type { FieldSpec } from './fields.js'
import { nameHash } from './name-hash.js'

/** A parsed field. */
export interface Field {
  /** Plain values, sorted and without duplicates. Sunday is 0. */
  readonly values: readonly number[]
  /** Days that depend on the month. */
  readonly rules: readonly DayRule[]
  /**
   * Whether the field begins with `*` or `?`. As in cron, such a day field does not count as
   * restricted, even with a step.
   */
  readonly isWild: boolean
}

/** The text of a field, with its position for error messages. */
export interface FieldText {
  readonly text: string
  /** Position in `expression`, from 1. */
  readonly column: number
  readonly expression: string
  readonly spec: FieldSpec
  /** Name from which the value of `H` is derived. */
  readonly name: string | undefined
}

/** Parsed fields, which the schedules of many jobs share. */
const sharedFields = new Map<string, Field>()
const SHARED_FIELDS_MAX = 10_000

/** Whether an expression or a field contains `H`, so that its values depend on a name. */
export function dependsOnName(text: string): boolean {
  return /(^|[\s,+])h/i.test(text)
}

/**
 * @throws {ConclaveError} `invalid-argument`, with the field, the column and the accepted syntax.
 */
export function parseField(field: FieldText): Field {
  const hashed = dependsOnName(field.text) ? parseParts(field) : undefined
  const key = `${field.spec.name} ${field.text} ${hashed?.values ?? ''}`
  let shared = sharedFields.get(key)
  if (shared === undefined) {
    shared = hashed ?? parseParts(field)
    if (sharedFields.size >= SHARED_FIELDS_MAX) sharedFields.clear()
    sharedFields.set(key, shared)
  }
  return shared
}

function parseParts(field: FieldText): Field {
  const values = new Set<number>()
  const rules: DayRule[] = []
  let column = field.column
  for (const text of field.text.split(',')) {
    const part = new FieldPart({ ...field, text, column })
    const rule = part.parseRule()
    if (rule !== undefined) rules.push(rule)
    else for (const value of part.parseValues()) values.add(value)
    column += text.length + 1
  }
  return { values: [...values].sort((a, b) => a - b), rules, isWild: /^[*?]/.test(field.text) }
}

/** Creates the error for an invalid field. */
export function createFieldError(
  { expression, spec, column }: FieldText,
  problem: string,
): ConclaveError {
  return invalidArgument(
    `The schedule '${expression}' is invalid in the field ${spec.name}, column ${column}: ${problem}. Allowed: ${spec.allowed}.`,
  )
}

/** One part of the list. */
class FieldPart {
  readonly #fieldText: FieldText
  readonly #spec: FieldSpec
  readonly #text: string

  constructor(at: FieldText) {
    this.#fieldText = at
    this.#spec = at.spec
    this.#text = at.text
    if (this.#text === '') throw createFieldError(at, 'a value is missing')
  }

  /** Parses a rule for days that depend on the month; undefined if the part is not one. */
  parseRule(): DayRule | undefined {
    if (this.#spec.name === 'day of month') return this.#parseDayOfMonthRule()
    if (this.#spec.name === 'day of week') return this.#parseDayOfWeekRule()
    return undefined
  }

  #parseDayOfMonthRule(): DayRule | undefined {
    const text = this.#text.toUpperCase()
    if (text === 'L') return beforeLast(0)
    if (text === 'LW' || text === 'WL') return lastWorkday
    const [, back] = /^L-(\d+)$/.exec(text) ?? []
    if (back !== undefined) return beforeLast(this.#numberWithin(back, 1, 30, 'L-n takes an n'))
    const [, day] = /^(\d+)W$/.exec(text) ?? []
    return day === undefined ? undefined : workdayNearest(this.#parseValue(day))
  }

  #parseDayOfWeekRule(): DayRule | undefined {
    if (this.#text.toUpperCase() === 'L')
      throw this.#createError(`'L' needs a day: write 5L or friL for the last Friday`)
    const [, last] = /^(\w+)L$/i.exec(this.#text) ?? []
    if (last !== undefined && this.#findValue(last) !== undefined)
      return lastWeekday(this.#parseValue(last) % 7)
    const [, day, nth] = /^(\w+)#(\w*)$/.exec(this.#text) ?? []
    if (day === undefined) return undefined
    const k = this.#numberWithin(nth!, 1, 5, 'n#k takes a k')
    return nthWeekday(this.#parseValue(day) % 7, k)
  }

  /** Returns the plain values. */
  parseValues(): number[] {
    const [, base, , step] = /^([^/]*)(\/(.*))?$/s.exec(this.#text)!
    const every = step === undefined ? undefined : this.#parseStep(step)
    const { from, count } = /^H/i.test(base!)
      ? this.#parseHashedRange(base!, every)
      : this.#parseRange(base!, every)
    const values: number[] = []
    for (let i = 0; i < count; i += every ?? 1)
      values.push(this.#spec.min + ((from - this.#spec.min + i) % this.#spec.size))
    return values
  }

  /** Returns the first value and the number of values, which may wrap around. */
  #parseRange(base: string, every: number | undefined): { from: number; count: number } {
    const { min, size, name } = this.#spec
    if (base === '*') return { from: min, count: size }
    if (base === '?') {
      if (!name.startsWith('day')) throw this.#createError(`'?' is allowed in day fields only`)
      if (every !== undefined) throw this.#createError(`'?' takes no step`)
      return { from: min, count: size }
    }
    const [first, last, ...more] = base.split('-')
    if (more.length > 0) throw this.#createError(`'${base}' has more than one '-'`)
    const from = this.#parseValue(first!)
    if (last !== undefined) return this.#between(from, this.#parseValue(last))
    return { from, count: every === undefined ? 1 : size - ((from - min) % size) }
  }

  /** Returns the range between two values, which may wrap around. */
  #between(from: number, to: number): { from: number; count: number } {
    const { size, name } = this.#spec
    if (to >= from) return { from, count: Math.min(to - from + 1, size) }
    if (name === 'year') throw this.#createError(`${from} is after ${to}`)
    return { from, count: to - from + 1 + size }
  }

  /** Returns the values that `H` selects. */
  #parseHashedRange(base: string, every: number | undefined): { from: number; count: number } {
    const { name, min, hashMax } = this.#spec
    if (hashMax === undefined) throw this.#createError(`this field does not accept 'H'`)
    if (this.#fieldText.name === undefined) throw this.#createError(`'H' needs the option 'name'`)
    const [, bounds] = /^H(?:\(([^)]*)\))?$/i.exec(base) ?? [undefined, undefined]
    if (bounds === undefined && base.length > 1)
      throw this.#createError(`'${base}' is not of the form 'H(a-b)'`)
    const within =
      bounds === undefined
        ? { from: min, count: hashMax - min + 1 }
        : this.#parseRange(bounds, undefined)
    const hash = nameHash(`${name}:${this.#fieldText.name}`)
    const start = hash % Math.min(every ?? within.count, within.count)
    return { from: within.from + start, count: every === undefined ? 1 : within.count - start }
  }

  #parseStep(text: string): number {
    const { size } = this.#spec
    return this.#numberWithin(text, 1, size, 'a step must be')
  }

  #numberWithin(text: string, min: number, max: number, subject: string): number {
    const number = /^\d{1,4}$/.test(text) ? Number(text) : Number.NaN
    if (number >= min && number <= max) return number
    throw this.#createError(`${subject} from ${min} to ${max}, not '${text}'`)
  }

  /** Returns the number that a value or a name stands for. */
  #parseValue(text: string): number {
    const value = this.#findValue(text)
    if (value !== undefined) return value
    if (text === '') throw this.#createError('a value is missing')
    throw this.#createError(`'${text}' is not a valid ${this.#spec.name}`)
  }

  #findValue(text: string): number | undefined {
    const { min, max, names } = this.#spec
    if (/^\d{1,4}$/.test(text)) {
      const number = Number(text)
      return number >= min && number <= max ? number : undefined
    }
    const wanted = text.toLowerCase()
    const index = names.findIndex((name) => wanted === name || wanted === name.slice(0, 3))
    return index < 0 ? undefined : index + min
  }

  #createError(problem: string): ConclaveError {
    return createFieldError(this.#fieldText, problem)
  }
}
