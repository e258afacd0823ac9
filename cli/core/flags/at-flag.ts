/** The flag `--at`: turns a time such as `10m ago` into the revision that was current then. */

import { formatDate } from '../../../client/host/text/format-date.js'
import type { Client } from '../../../client/index.js'
import { goDurationMs } from '../../../client/options/go-values.js'
import { findRevisionAt } from '../../../recipes/internal.js'
import { badArguments } from '../cli-error.js'

/** Help text of the flag. */
export const AT_FLAG_HELP = "Read as of this time: '10m ago', '03:12' or an ISO date"

const UNITS: readonly (readonly [RegExp, number])[] = [
  [/^(secs?|seconds?)$/, 1_000],
  [/^(mins?|minutes?)$/, 60_000],
  [/^(hrs?|hours?)$/, 3_600_000],
  [/^(d|days?)$/, 86_400_000],
  [/^(w|weeks?)$/, 604_800_000],
]
const TIME_OF_DAY = /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?$/
const ISO_DATE = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|[+-]\d\d:?\d\d)?)?$/i

/**
 * Returns the revision that was current at the time in `text`; see {@link parseTime}.
 *
 * @throws {CliError} if the text is no time in the past.
 * @throws {ConclaveError} if the revision is unknown or compacted.
 */
export async function resolveAtFlag(client: Client, text: string): Promise<number> {
  return findRevisionAt(client, parseTime(text, client.clock.wall()))
}

/**
 * Parses `1h30m ago`, `10 minutes ago`, `03:12` (its last occurrence) or an ISO date into
 * milliseconds since 1970. Times without a zone are local.
 *
 * @param flag its name in messages.
 * @param skewMs how far a time may lie in the future.
 * @throws {CliError} if the text is none of these, or is in the future.
 */
export function parseTime(text: string, nowMs: number, flag = '--at', skewMs = 0): number {
  const trimmed = text.trim()
  const timeMs = parseAgo(trimmed, nowMs) ?? parseTimeOfDay(trimmed, nowMs) ?? parseDate(trimmed)
  if (timeMs === undefined || !(timeMs >= 0))
    throw badArguments(
      `${flag} must be a time such as '10m ago', '03:12' or '2025-01-31T03:12:00Z', not ${JSON.stringify(text)}`,
    )
  if (timeMs > nowMs + skewMs)
    throw badArguments(
      `${flag} ${JSON.stringify(text)} is in the future: it is ${formatDate(nowMs)}`,
    )
  return Math.floor(timeMs)
}

function parseAgo(text: string, nowMs: number): number | undefined {
  const duration = /^(.+)\sago$/.exec(text.toLowerCase())?.[1]?.replace(/\s/g, '')
  if (duration === undefined) return undefined
  const inGoUnits = duration.replace(/([\d.]+)([a-z]+)/g, (part, count: string, unit: string) => {
    const unitMs = UNITS.find(([names]) => names.test(unit))?.[1]
    return unitMs === undefined ? part : `${Number(count) * unitMs}ms`
  })
  const agoMs = goDurationMs(inGoUnits)
  return agoMs === undefined ? undefined : nowMs - agoMs
}

function parseTimeOfDay(text: string, nowMs: number): number | undefined {
  const [, hours, minutes, seconds = 0] = TIME_OF_DAY.exec(text) ?? []
  if (hours === undefined) return undefined
  const onDay = (daysAgo: number) => {
    const date = new Date(nowMs)
    date.setDate(date.getDate() - daysAgo)
    return date.setHours(Number(hours), Number(minutes), Number(seconds), 0)
  }
  return onDay(0) <= nowMs ? onDay(0) : onDay(1)
}

function parseDate(text: string): number | undefined {
  const [, day, time = '00:00', zone = ''] = ISO_DATE.exec(text) ?? []
  // Date.parse accepts February 30 as a day in March.
  if (day === undefined || !new Date(day).toJSON()?.startsWith(day)) return undefined
  return Date.parse(`${day}T${time}${zone.toUpperCase()}`)
}
