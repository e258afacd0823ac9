/**
 * Divides time into periods in which the UTC offset of a time zone is constant.
 *
 * `Intl` only converts single instants to local time, and is slow. Time is therefore divided into
 * five-day windows. The offset is read at both ends of a window, and if it differs, the change is
 * found by bisection. Results are cached. Two changes that cancel each other out within six days
 * would be missed; the closest since 1970 are a week apart.
 *
 * Instants are seconds since 1970-01-01T00:00Z. Offsets are in seconds, positive to the east.
 */

import { describeValue, invalidArgument } from '../../../client/internal.js'
import { DAY_SECONDS, daysFromCivil } from './civil-time.js'

/** A period with a constant offset, within one window. */
export interface OffsetPeriod {
  /** First instant: that of the change, or the start of the window. */
  readonly from: number
  /** First instant after the period: the next change, or the end of the window. */
  readonly to: number
  readonly offset: number
  /** Offset before `from`; equal to `offset` if there is no change. */
  readonly offsetBefore: number
}

const WINDOW_SECONDS = 5 * DAY_SECONDS
/** A window includes the last day of the previous one, so that a change on that day is visible. */
const LOOK_BACK_SECONDS = DAY_SECONDS
const WINDOWS_KEPT_MAX = 1_000
const ZONES_KEPT_MAX = 1_000

/** A time zone by its IANA name. Use {@link getTimeZone}. */
export class TimeZone {
  /** The name under which `Intl` knows the zone. */
  readonly resolvedName: string
  readonly #format: Intl.DateTimeFormat | undefined
  readonly #windows = new Map<number, readonly OffsetPeriod[]>()

  /** @throws {RangeError} if there is no such time zone. */
  constructor(name: string) {
    // The first use of `Intl` in a process takes tens of milliseconds.
    const format = name === 'UTC' ? undefined : createFormat(name)
    this.resolvedName = format?.resolvedOptions().timeZone ?? name
    this.#format = this.resolvedName === 'UTC' ? undefined : format
  }

  /**
   * Returns the period that contains an instant. If the offset changed less than a day before the
   * instant, `from` is the time of that change.
   */
  periodAt(instant: number): OffsetPeriod {
    if (this.#format === undefined) return UTC_PERIOD
    const index = Math.floor(instant / WINDOW_SECONDS)
    let periods = this.#windows.get(index)
    if (periods === undefined) {
      if (this.#windows.size >= WINDOWS_KEPT_MAX) this.#windows.clear()
      periods = this.#findPeriods(index * WINDOW_SECONDS)
      this.#windows.set(index, periods)
    }
    return periods.findLast(({ from }) => from <= instant)!
  }

  #findPeriods(windowFrom: number): OffsetPeriod[] {
    const end = windowFrom + WINDOW_SECONDS
    const periods: OffsetPeriod[] = []
    let from = windowFrom - LOOK_BACK_SECONDS
    let offset = this.#offsetAt(from)
    let offsetBefore = offset
    const offsetAtEnd = this.#offsetAt(end - 1)
    while (offset !== offsetAtEnd) {
      const to = this.#findChange(from, end - 1, offset)
      periods.push({ from, to, offset, offsetBefore })
      offsetBefore = offset
      from = to
      offset = this.#offsetAt(to)
    }
    periods.push({ from, to: end, offset, offsetBefore })
    return periods
  }

  /** Finds the first instant with a different offset. `low` has `offset`, `high` does not. */
  #findChange(low: number, high: number, offset: number): number {
    let [same, other] = [low, high]
    while (other - same > 1) {
      const middle = Math.floor((same + other) / 2)
      if (this.#offsetAt(middle) === offset) same = middle
      else other = middle
    }
    return other
  }

  /** Computes the offset from the local time that `Intl` returns. */
  #offsetAt(instant: number): number {
    const parts = this.#format!.format(instant * 1_000)
      .match(/\d+/g)!
      .map(Number)
    const [month, day, year, hour, minute, second] = parts as [
      ...[number, number, number],
      ...[number, number, number],
    ]
    const days = daysFromCivil(year, month, day)
    return days * DAY_SECONDS + hour * 3_600 + minute * 60 + second - instant
  }
}

const UTC_PERIOD: OffsetPeriod = { from: -Infinity, to: Infinity, offset: 0, offsetBefore: 0 }
const zones = new Map<string, TimeZone>()

/**
 * Returns a time zone with its cached periods.
 *
 * @throws {ConclaveError} `invalid-argument`: there is no such time zone.
 */
export function getTimeZone(name: string): TimeZone {
  const zone = findTimeZone(name)
  if (zone !== undefined) return zone
  throw invalidArgument(`This version of Node does not know the time zone ${describeValue(name)}.`)
}

/** Same as {@link getTimeZone}, but returns undefined if there is no such time zone. */
export function findTimeZone(name: string): TimeZone | undefined {
  if (zones.has(name)) return zones.get(name)
  if (zones.size >= ZONES_KEPT_MAX) zones.clear()
  try {
    zones.set(name, new TimeZone(name))
  } catch {
    return undefined
  }
  return zones.get(name)
}

function createFormat(timeZone: string): Intl.DateTimeFormat {
  return new Intl.DateTimeFormat('en-US', {
    timeZone,
    calendar: 'gregory',
    numberingSystem: 'latn',
    hourCycle: 'h23',
    ...{ year: 'numeric', month: 'numeric', day: 'numeric' },
    ...{ hour: 'numeric', minute: 'numeric', second: 'numeric' },
  })
}
