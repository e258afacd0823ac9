/** Translates the time zones of `@nestjs/schedule` to ours. */

import { describeValue, invalidArgument } from '../../../client/internal.js'
import { findTimeZone } from '../../cron/schedule/time-zone.js'

/** Zones without daylight saving time whose offset, in minutes, is not a whole hour. */
const ZONES_BY_OFFSET: Readonly<Record<number, string>> = {
  [-570]: 'Pacific/Marquesas',
  210: 'Asia/Tehran',
  270: 'Asia/Kabul',
  330: 'Asia/Kolkata',
  345: 'Asia/Kathmandu',
  390: 'Asia/Yangon',
  525: 'Australia/Eucla',
  570: 'Australia/Darwin',
}

/**
 * Returns the IANA name for the options `timeZone` and `utcOffset`. Default: the zone of this
 * process.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function translateNestZone(timeZone?: string, utcOffset?: number): string {
  if (utcOffset != null && timeZone != null)
    throw invalidArgument('timeZone and utcOffset exclude each other. Pass one of them.')
  if (utcOffset != null) return findFixedZone(utcOffset)
  if (!timeZone || /^(local|system|default)$/i.test(timeZone)) return findProcessZone()
  const [, sign, hours, minutes = 0] = /^UTC([+-])(\d\d?)(?::(\d\d))?$/i.exec(timeZone) ?? []
  if (sign === undefined) return timeZone
  return findFixedZone(Number(`${sign}1`) * (Number(hours) * 60 + Number(minutes)))
}

/** `TZ` can be empty, or a rule such as `CST-8`, for which `Intl` has no name or a wrong one. */
function findProcessZone(): string {
  const year = new Date().getUTCFullYear()
  const dates = Array.from({ length: 12 }, (_, month) => new Date(Date.UTC(year, month)))
  const offsets = dates.map((date) => -date.getTimezoneOffset())
  const name = new Intl.DateTimeFormat().resolvedOptions().timeZone ?? ''
  const zone = findTimeZone(name)
  const named = dates.map((date) => zone?.periodAt(date.getTime() / 1_000).offset)
  if (offsets.every((minutes, i) => named[i] === minutes * 60)) return name
  const fixed = new Set(offsets).size === 1 ? nameFixedZone(offsets[0]!) : undefined
  if (fixed !== undefined) return fixed
  throw invalidArgument(
    `The time zone of this process has no IANA name (TZ is ${describeValue(process.env['TZ'])}). Set TZ or the option timeZone to a name such as 'Europe/Berlin'.`,
  )
}

function nameFixedZone(offsetMinutes: number): string | undefined {
  const hours = offsetMinutes / 60
  if (hours === 0) return 'UTC'
  // In these names, the sign is reversed.
  if (Number.isInteger(hours) && hours >= -12 && hours <= 14)
    return `Etc/GMT${hours > 0 ? '-' : '+'}${Math.abs(hours)}`
  return ZONES_BY_OFFSET[offsetMinutes]
}

function findFixedZone(offsetMinutes: number): string {
  const zone = nameFixedZone(offsetMinutes)
  if (zone !== undefined) return zone
  throw invalidArgument(
    `No time zone has the fixed offset of ${describeValue(offsetMinutes)} minutes. Pass utcOffset in minutes, such as 120, or a timeZone such as 'Europe/Berlin'.`,
  )
}
