/**
 * Finds the local times that match a cron expression, regardless of the time zone.
 *
 * The search first finds the next matching day, using the set of matching days in each month, and
 * then the first matching time on that day. It examines fewer than 3000 months in total.
 */

import {
  civilFromDays,
  DAY_SECONDS,
  daysFromCivil,
  daysInMonth,
  weekdayOfDays,
  YEAR_MAX,
  YEAR_MIN,
} from './civil-time.js'
import { type DayRule, dayBit, everyDay, everyWeekday } from './day-rules.js'
import type { FieldName } from './fields.js'
import type { Field } from './parse-field.js'
import { TimeOfDay } from './time-of-day.js'

/** The parsed fields of an expression. */
export type PatternFields = Readonly<Record<FieldName, Field>>

/** Local times that match an expression, in local seconds (see civil-time.ts). */
export class CivilPattern {
  readonly #time: TimeOfDay
  readonly #fields: PatternFields
  readonly #matchesEitherDayField: boolean
  /** The last month examined, as `year * 12 + month`, and its matching days. */
  #cachedMonth = -1
  #cachedDays = 0

  /**
   * @param dayMatch applies if both day fields are restricted: with `or`, a day must match either
   *   of them; with `and`, both.
   */
  constructor(fields: PatternFields, dayMatch: 'or' | 'and') {
    const [ofMonth, ofWeek] = [fields['day of month'], fields['day of week']]
    this.#time = new TimeOfDay(fields.hour.values, fields.minute.values, fields.second.values)
    this.#fields = fields
    this.#matchesEitherDayField = dayMatch === 'or' && !ofMonth.isWild && !ofWeek.isWild
  }

  /** Returns the first match at or after `local`; undefined if there is none. */
  next(local: number): number | undefined {
    const day = Math.floor(local / DAY_SECONDS)
    if (this.#hasDay(day)) {
      const time = this.#time.atOrAfter(local - day * DAY_SECONDS)
      if (time !== undefined) return day * DAY_SECONDS + time
    }
    const found = this.#dayAtOrAfter(day + 1)
    return found === undefined ? undefined : found * DAY_SECONDS + this.#time.first
  }

  /** Returns the last match at or before `local`; undefined if there is none. */
  previous(local: number): number | undefined {
    const day = Math.floor(local / DAY_SECONDS)
    if (this.#hasDay(day)) {
      const time = this.#time.atOrBefore(local - day * DAY_SECONDS)
      if (time !== undefined) return day * DAY_SECONDS + time
    }
    const found = this.#dayAtOrBefore(day - 1)
    return found === undefined ? undefined : found * DAY_SECONDS + this.#time.last
  }

  #hasDay(days: number): boolean {
    const { year, month, day } = civilFromDays(days)
    return (this.#getMatchingDays(year, month) & (1 << (day - 1))) !== 0
  }

  #dayAtOrAfter(days: number): number | undefined {
    let { year, month, day } = civilFromDays(Math.max(days, FIRST_DAY))
    while (year <= YEAR_MAX) {
      const left = this.#getMatchingDays(year, month) >> (day - 1)
      // The lowest set bit is the first matching day.
      if (left !== 0) return daysFromCivil(year, month, day + 31 - Math.clz32(left & -left))
      day = 1
      month = month === 12 ? 1 : month + 1
      if (month === 1) year++
    }
    return undefined
  }

  #dayAtOrBefore(days: number): number | undefined {
    let { year, month, day } = civilFromDays(Math.min(days, LAST_DAY))
    while (year >= YEAR_MIN) {
      const left = this.#getMatchingDays(year, month) & (0x7fffffff >> (31 - day))
      // The highest set bit is the last matching day.
      if (left !== 0) return daysFromCivil(year, month, 32 - Math.clz32(left))
      day = 31
      month = month === 1 ? 12 : month - 1
      if (month === 12) year--
    }
    return undefined
  }

  /** Returns the matching days in a month as bits. */
  #getMatchingDays(year: number, month: number): number {
    const key = year * 12 + month
    if (key !== this.#cachedMonth) {
      this.#cachedDays = this.#findMatchingDays(year, month)
      this.#cachedMonth = key
    }
    return this.#cachedDays
  }

  #findMatchingDays(year: number, month: number): number {
    if (year < YEAR_MIN || year > YEAR_MAX) return 0
    const fields = this.#fields
    if (!fields.month.values.includes(month)) return 0
    if (fields.year.values.length > 0 && !fields.year.values.includes(year)) return 0
    const shape = {
      length: daysInMonth(year, month),
      firstWeekday: weekdayOfDays(daysFromCivil(year, month, 1)),
    }
    const daysBy = ({ values, rules }: Field, toRule: (value: number) => DayRule) =>
      [...values.map(toRule), ...rules].reduce((days, rule) => days | rule(shape), 0)
    const ofMonth = daysBy(fields['day of month'], dayOfMonth)
    const ofWeek = daysBy(fields['day of week'], everyWeekday)
    return (this.#matchesEitherDayField ? ofMonth | ofWeek : ofMonth & ofWeek) & everyDay(shape)
  }
}

const FIRST_DAY = daysFromCivil(YEAR_MIN, 1, 1)
const LAST_DAY = daysFromCivil(YEAR_MAX, 12, 31)

function dayOfMonth(day: number): DayRule {
  return (month) => dayBit(day, month)
}
