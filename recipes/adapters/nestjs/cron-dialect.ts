/** Translates the expressions and time zones of `@nestjs/schedule` to ours. */

import { describeValue, invalidArgument } from '../../../client/internal.js'
import { findTimeZone } from '../../cron/schedule/time-zone.js'

const NICKNAMES: Readonly<Record<string, string>> = {
  '@secondly': '* * * * * *',
  '@weekdays': '0 0 * * mon-fri',
  '@weekends': '0 0 * * sat,sun',
}

/** Lowest and highest value of each field, from the second to the day of the week. */
const BOUNDS = [
  [0, 59],
  [0, 59],
  [0, 23],
  [1, 31],
  [1, 12],
  [0, 7],
] as const
const [HOUR, DAY_OF_MONTH, DAY_OF_WEEK] = [2, 3, 5]
const WEEKDAYS = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat']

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
 * Returns the `unix` expression for the same times. In `@nestjs/schedule`, a field is restricted
 * if it lacks a value, however it is written, and a step may exceed its field. Fields in a syntax
 * that only we accept stay as they are.
 */
export function translateNestExpression(expression: string): string {
  const fields = (NICKNAMES[expression.toLowerCase()] ?? expression).trim().split(/\s+/)
  if (fields.length !== 5 && fields.length !== 6) return expression
  const translated = fields.map((text, i) => {
    const field = i + BOUNDS.length - fields.length
    const values = listValues(text, field)
    if (values === undefined) return text
    const [min, max] = BOUNDS[field]!
    const size = field === DAY_OF_WEEK ? WEEKDAYS.length : max - min + 1
    if (values.length === size) return '*'
    const steps = [...text.matchAll(/\/(\d+)/g)].map(([, step]) => Number(step))
    if (steps.some((step) => step > size || field === DAY_OF_WEEK)) return values.join(',')
    if (field === DAY_OF_MONTH) return text.replace(/^\*/, '1-31')
    // For daylight saving time, hours that begin with `*` are an interval.
    return field === HOUR ? text.replace(/^0-23\//, '*/') : text
  })
  return translated.join(' ')
}

/** Returns the distinct values of a field; undefined if it is not a list of ranges with steps. */
function listValues(text: string, field: number): number[] | undefined {
  const [min, max] = BOUNDS[field]!
  const isWeek = field === DAY_OF_WEEK
  const numeric = text.replace(/[a-z]+/gi, (name) =>
    isWeek && WEEKDAYS.includes(name.toLowerCase())
      ? `${WEEKDAYS.indexOf(name.toLowerCase())}`
      : name,
  )
  const values = new Set<number>()
  for (const part of numeric.replaceAll('*', `${min}-${max}`).split(',')) {
    const [, first, last, step] = /^(\d+)(?:-(\d+))?(?:\/(0*[1-9]\d*))?$/.exec(part) ?? []
    const [from, to] = [Number(first), Number(last ?? (step === undefined ? first : max))]
    if (!(min <= from && from <= to && to <= max)) return undefined
    for (let value = from; value <= to; value += Number(step ?? 1))
      values.add(isWeek ? value % WEEKDAYS.length : value)
  }
  return [...values].sort((a, b) => a - b)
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
