/**
 * Schedules that do not depend on local time: intervals and single instants.
 *
 * `@every` runs at multiples of its interval, counted from 1970-01-01T00:00Z, so all processes
 * compute the same instants.
 */

import { goDurationMs, invalidArgument } from '../../../client/internal.js'
import { DAY_SECONDS, daysFromCivil, daysInMonth } from './civil-time.js'

/** Instants in milliseconds since 1970-01-01T00:00Z. */
export interface Occurrences {
  /** Returns the first instant after the given one. */
  next(afterMs: number): number | undefined
  /** Returns the last instant before the given one. */
  previous(beforeMs: number): number | undefined
}

/**
 * Parses the interval of `@every`.
 *
 * @param text a duration in Go's format: `90s`, `1h30m`, `1.5h`.
 * @throws {ConclaveError} `invalid-argument`: the text is not a duration in whole milliseconds.
 */
export function parseEvery(text: string): Occurrences {
  const everyMs = goDurationMs(text)
  const wholeMs = Math.round(everyMs ?? 0)
  if (everyMs === undefined || Math.abs(everyMs - wholeMs) > 1e-6 || !(wholeMs >= 1))
    throw invalidArgument(
      `@every must be followed by a duration in whole milliseconds, such as 90s, 1h30m or 250ms, not '${text}'.`,
    )
  return {
    next: (afterMs) => (Math.floor(afterMs / wholeMs) + 1) * wholeMs,
    previous: (beforeMs) => (Math.ceil(beforeMs / wholeMs) - 1) * wholeMs,
  }
}

/**
 * Parses the instant of `@at`.
 *
 * @param text an instant in RFC 3339 format.
 * @throws {ConclaveError} `invalid-argument`.
 */
export function parseAt(text: string): Occurrences {
  const atMs = parseInstantMs(text)
  if (atMs === undefined)
    throw invalidArgument(
      `@at must be followed by an instant with its UTC offset, such as 2026-03-29T02:30:00Z or 2026-03-29T02:30:00+01:00, not '${text}'.`,
    )
  return {
    next: (afterMs) => (afterMs < atMs ? atMs : undefined),
    previous: (beforeMs) => (beforeMs > atMs ? atMs : undefined),
  }
}

/** Schedule of jobs that only run when triggered. */
export const NEVER: Occurrences = { next: () => undefined, previous: () => undefined }

const RFC_3339 =
  /^(\d{4})-(\d\d)-(\d\d)[Tt ](\d\d):(\d\d):(\d\d)(?:\.(\d{1,9}))?(?:[Zz]|([+-])(\d\d):(\d\d))$/

/**
 * Converts an instant to milliseconds since 1970-01-01T00:00Z, truncating smaller fractions.
 *
 * @returns undefined for any other format, a missing offset or a leap second.
 */
function parseInstantMs(text: string): number | undefined {
  const parts = RFC_3339.exec(text)
  if (parts === null) return undefined
  const [year, month, day, hour, minute, second] = parts.slice(1, 7).map(Number) as [
    ...[number, number, number],
    ...[number, number, number],
  ]
  const [, , , , , , , fraction = '', sign, offsetHours = '0', offsetMinutes = '0'] = parts
  const isDate = month >= 1 && month <= 12 && day >= 1 && day <= daysInMonth(year, month)
  const isTime = hour < 24 && minute < 60 && second < 60
  const isOffset = Number(offsetHours) < 24 && Number(offsetMinutes) < 60
  if (!isDate || !isTime || !isOffset) return undefined
  const eastSeconds = Number(offsetHours) * 3_600 + Number(offsetMinutes) * 60
  const local = daysFromCivil(year, month, day) * DAY_SECONDS + hour * 3_600 + minute * 60 + second
  const instant = sign === '-' ? local + eastSeconds : local - eastSeconds
  return instant * 1_000 + Number(fraction.slice(0, 3).padEnd(3, '0'))
}
