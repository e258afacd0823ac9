/**
 * Converts between days since 1970-01-01 and dates in the Gregorian calendar.
 *
 * Internally, years start in March, so that the leap day comes last. The calendar repeats after 400
 * years, or 146,097 days. "Local seconds" are the time on a wall clock as a number: the days since
 * 1970 times 86,400, plus the second of the day.
 */

export interface CivilDate {
  readonly year: number
  readonly month: number
  readonly day: number
}

export const DAY_SECONDS = 86_400
const ERA_DAYS = 146_097
const ERA_YEARS = 400
/** Days from 0000-03-01 to 1970-01-01. */
const EPOCH_DAYS = 719_468
const MONTH_DAYS = [31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31] as const

/** Range of years that schedules support. */
export const YEAR_MIN = 1970
export const YEAR_MAX = 2199

/** Converts a date to days since 1970-01-01. */
export function daysFromCivil(year: number, month: number, day: number): number {
  const marchYear = month > 2 ? year : year - 1
  const era = Math.floor(marchYear / ERA_YEARS)
  const yearOfEra = marchYear - era * ERA_YEARS
  const dayOfYear = Math.floor((153 * ((month + 9) % 12) + 2) / 5) + day - 1
  const leapDays = Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100)
  return era * ERA_DAYS + yearOfEra * 365 + leapDays + dayOfYear - EPOCH_DAYS
}

/** Converts days since 1970-01-01 to a date. */
export function civilFromDays(days: number): CivilDate {
  const shifted = days + EPOCH_DAYS
  const era = Math.floor(shifted / ERA_DAYS)
  const dayOfEra = shifted - era * ERA_DAYS
  // Once the earlier leap days are subtracted, every year has 365 days.
  const leapDays =
    Math.floor(dayOfEra / 1460) - Math.floor(dayOfEra / 36_524) + Math.floor(dayOfEra / 146_096)
  const yearOfEra = Math.floor((dayOfEra - leapDays) / 365)
  const dayOfYear =
    dayOfEra - (365 * yearOfEra + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100))
  const marchMonth = Math.floor((5 * dayOfYear + 2) / 153)
  const day = dayOfYear - Math.floor((153 * marchMonth + 2) / 5) + 1
  const month = marchMonth < 10 ? marchMonth + 3 : marchMonth - 9
  return { year: era * ERA_YEARS + yearOfEra + (month <= 2 ? 1 : 0), month, day }
}

/** Returns the day of the week, from 0 for Sunday to 6 for Saturday. */
export function weekdayOfDays(days: number): number {
  return (((days + 4) % 7) + 7) % 7
}

export function daysInMonth(year: number, month: number): number {
  const isLeap = year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0)
  return month === 2 && isLeap ? 29 : MONTH_DAYS[month - 1]!
}
