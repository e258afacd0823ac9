/**
 * Rules for days that depend on the month: `L`, `W` and `#`.
 *
 * A set of days is an integer whose bit 0 stands for the first day of the month.
 */

/** Length and first weekday of a month. */
export interface MonthShape {
  readonly length: number
  /** 0 (Sunday) to 6 (Saturday). */
  readonly firstWeekday: number
}

/** Returns the matching days in a month as bits. */
export type DayRule = (month: MonthShape) => number

const SATURDAY = 6
const SUNDAY = 0

/** Returns the bit of a day; 0 if the month has no such day. */
export function dayBit(day: number, { length }: MonthShape): number {
  return day >= 1 && day <= length ? 1 << (day - 1) : 0
}

function weekdayOf(day: number, { firstWeekday }: MonthShape): number {
  return (firstWeekday + day - 1) % 7
}

export function everyDay({ length }: MonthShape): number {
  return length === 31 ? 0x7fffffff : (1 << length) - 1
}

/** `L` and `L-n`: the day `count` days before the last. */
export function beforeLast(count: number): DayRule {
  return (month) => dayBit(month.length - count, month)
}

/** `nW`: the weekday, Monday to Friday, nearest to day n within the same month. */
export function workdayNearest(day: number): DayRule {
  return (month) => (day > month.length ? 0 : nearestWorkday(day, month))
}

/** `LW`: the last weekday, Monday to Friday. */
export function lastWorkday(month: MonthShape): number {
  const weekday = weekdayOf(month.length, month)
  const back = weekday === SATURDAY ? 1 : weekday === SUNDAY ? 2 : 0
  return dayBit(month.length - back, month)
}

function nearestWorkday(day: number, month: MonthShape): number {
  const weekday = weekdayOf(day, month)
  if (weekday === SATURDAY) return dayBit(day === 1 ? 3 : day - 1, month)
  if (weekday === SUNDAY) return dayBit(day === month.length ? day - 2 : day + 1, month)
  return dayBit(day, month)
}

/** All days with the given day of the week. */
export function everyWeekday(weekday: number): DayRule {
  return (month) => {
    let days = 0
    for (let day = findFirstWeekday(weekday, month); day <= month.length; day += 7)
      days |= dayBit(day, month)
    return days
  }
}

/** `n#k`: the k-th day of the month that falls on weekday n. */
export function nthWeekday(weekday: number, nth: number): DayRule {
  return (month) => dayBit(findFirstWeekday(weekday, month) + 7 * (nth - 1), month)
}

/** `nL`: the last day of the month that falls on weekday n. */
export function lastWeekday(weekday: number): DayRule {
  return (month) => {
    const fifth = findFirstWeekday(weekday, month) + 28
    return dayBit(fifth <= month.length ? fifth : fifth - 7, month)
  }
}

function findFirstWeekday(weekday: number, { firstWeekday }: MonthShape): number {
  return 1 + ((weekday - firstWeekday + 7) % 7)
}
