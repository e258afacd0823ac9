/**
 * Divides time into periods in which the UTC offset of a time zone is constant.
 *
 * Instants are seconds since 1970-01-01T00:00Z. Offsets are in seconds, positive to the east.
 */

import { describeValue, invalidArgument } from '../../../client/internal.js'

/** A period with a constant offset. */
export interface OffsetPeriod {
  /** First instant: that of the change, or -Infinity. */
  readonly from: number
  /** First instant after the period: the next change, or Infinity. */
  readonly to: number
  readonly offset: number
  /** Offset before `from`; equal to `offset` if there is no change. */
  readonly offsetBefore: number
}

const PERIODS_KEPT_MAX = 16
const ZONES_KEPT_MAX = 1_000

/** A time zone by its IANA name. Use {@link getTimeZone}. */
export class TimeZone {
  /** The name under which `Intl` knows the zone. */
  readonly resolvedName: string
  /** The periods that were found last, newest first. */
  readonly #periods: OffsetPeriod[] = []

  /** @throws {RangeError} if there is no such time zone. */
  constructor(name: string) {
    // Only `Intl` resolves aliases and abbreviations. Its first use takes tens of milliseconds.
    this.resolvedName =
      name === 'UTC'
        ? name
        : new Intl.DateTimeFormat('en-US', { timeZone: name }).resolvedOptions().timeZone
    this.#periods.push(this.resolvedName === 'UTC' ? UTC_PERIOD : this.#findPeriod(0))
  }

  /** Returns the period that contains an instant. */
  periodAt(instant: number): OffsetPeriod {
    const known = this.#periods.find(({ from, to }) => from <= instant && instant < to)
    if (known !== undefined) return known
    if (this.#periods.unshift(this.#findPeriod(instant)) > PERIODS_KEPT_MAX) this.#periods.pop()
    return this.#periods[0]!
  }

  #findPeriod(instant: number): OffsetPeriod {
    // A change at the instant itself must count as the previous one.
    const time = this.#toZoned(Math.floor(instant) + 0.5)
    const findChange = (direction: 'previous' | 'next', noneMs: number) =>
      (time.getTimeZoneTransition(direction)?.epochMilliseconds ?? noneMs) / 1_000
    const from = findChange('previous', -Infinity)
    const before = from === -Infinity ? time : this.#toZoned(from - 1)
    return {
      from,
      to: findChange('next', Infinity),
      offset: time.offsetNanoseconds / 1e9,
      offsetBefore: before.offsetNanoseconds / 1e9,
    }
  }

  #toZoned(instant: number): Temporal.ZonedDateTime {
    return new Temporal.ZonedDateTime(BigInt(instant * 1_000) * 1_000_000n, this.resolvedName)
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
