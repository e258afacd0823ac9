/**
 * Puts a schedule into words. The words come from the values of the parsed fields, so they agree
 * with the scheduler on `H`, on steps that do not divide a field, and on the two day fields.
 */

import { type FieldName, type FieldSpec, getFieldSpecs } from './fields.js'
import { type Field, parseField } from './parse-field.js'
import { NICKNAMES } from './schedule.js'

/** A parsed field with its text. */
interface Part extends Field {
  readonly text: string
  readonly spec: FieldSpec
}

/** More times of day than this are described by their pattern. */
const TIMES_MAX = 4
/** Longer words are harder to read than the expression. */
const CHARS_MAX = 140

/**
 * Describes a valid schedule in the dialect `unix`, without its time zone.
 *
 * @param name the name from which `H` is derived.
 * @returns undefined if no short and exact description is known.
 */
export function describeSchedule(schedule: string, name: string): string | undefined {
  const [first = '', ...rest] = schedule.trim().split(/\s+/)
  const nickname = first.toLowerCase()
  if (nickname === '@every') return `Every ${rest.join(' ')}`
  if (nickname === '@at') return `Once, at ${rest.join(' ')}`
  if (nickname === '@manually' || nickname === '@never') return 'Only when triggered'
  const words = NICKNAMES[nickname]?.split(' ') ?? [first, ...rest]
  if (words.length === 5) words.unshift('0')
  if (words.length === 6) words.push('*')
  const parts = Object.fromEntries(
    getFieldSpecs(7)!.map((spec, i) => {
      const text = words[i]!.replace(/^\+/, '')
      const field = parseField({ text, spec, name, column: 1, expression: schedule })
      return [spec.name, { ...field, text, spec }]
    }),
  ) as Record<FieldName, Part>
  const time = describeTime(parts.second, parts.minute, parts.hour)
  const days = describeDays(parts['day of month'], parts['day of week'], words[5]!.startsWith('+'))
  if (time === undefined || days === undefined) return undefined
  const periods = [parts.month, parts.year].map((part) => (isAll(part) ? '' : `in ${list(part)}`))
  const daily = /^At \d/.test(time) ? 'every day' : ''
  const text = [time, days || daily, ...periods].filter(Boolean).join(', ')
  return text.length > CHARS_MAX ? undefined : text
}

function describeTime(second: Part, minute: Part, hour: Part): string | undefined {
  if (second.values.length * minute.values.length * hour.values.length <= TIMES_MAX) {
    const times = hour.values.flatMap((h) =>
      minute.values.flatMap((m) => second.values.map((s) => formatTime(s ? [h, m, s] : [h, m]))),
    )
    return `At ${join(times)}`
  }
  const isOnMinute = second.values.join() === '0'
  if (isOnMinute && minute.values.join() === '0' && findStep(hour)) return describeEvery(hour)
  if (!isOnMinute && !isAll(minute)) return undefined
  const part = isOnMinute ? minute : second
  const pattern = findStep(part)
    ? describeEvery(part)
    : `At ${part.spec.name} ${list(part)} of every ${isOnMinute ? 'hour' : 'minute'}`
  if (isAll(hour)) return pattern
  const periods = toRanges(hour.values).map(
    ([from, to]) => `from ${formatTime([from, 0])} to ${formatTime([to, 59])}`,
  )
  return `${pattern}, ${join(periods)}`
}

/** Returns an empty text for every day. */
function describeDays(ofMonth: Part, ofWeek: Part, isBoth: boolean): string | undefined {
  const isLast = /^L$/i.test(ofMonth.text)
  if (ofWeek.rules.length > 0 || (ofMonth.rules.length > 0 && !isLast)) return undefined
  const isEither = !isBoth && !ofMonth.isWild && !ofWeek.isWild
  if (isEither && (isAll(ofMonth) || isAll(ofWeek))) return ''
  if (isAll(ofMonth)) return isAll(ofWeek) ? '' : `on ${list(ofWeek)}`
  const dates = `on ${isLast ? 'the last day' : `day ${list(ofMonth)}`} of the month`
  if (isAll(ofWeek)) return dates
  return `${dates} ${isEither ? 'and also on' : 'if that falls on'} ${list(ofWeek, isEither ? 'and' : 'or')}`
}

function isAll({ values, spec, text }: Part): boolean {
  return text === '*' || values.length === spec.size
}

/** Returns the distance of values that start at 0 and stay evenly spaced when the field wraps. */
function findStep({ values, spec }: Part): number | undefined {
  const step = spec.size / values.length
  return values.length > 1 && values.every((value, i) => value === i * step) ? step : undefined
}

function describeEvery(part: Part): string {
  const step = findStep(part)
  return step === 1 ? `Every ${part.spec.name}` : `Every ${step} ${part.spec.name}s`
}

/** Lists the values by their names, such as `Monday to Wednesday and Friday`. */
function list({ values, spec }: Part, conjunction = 'and'): string {
  const toName = (value: number) =>
    spec.names[value - spec.min]?.replace(/^./, (char) => char.toUpperCase()) ?? String(value)
  const names = toRanges(values).flatMap(([from, to]) =>
    to - from > 1 ? `${toName(from)} to ${toName(to)}` : [...new Set([from, to])].map(toName),
  )
  return join(names, conjunction)
}

function toRanges(values: readonly number[]): [from: number, to: number][] {
  const ranges: [number, number][] = []
  for (const value of values) {
    const last = ranges.at(-1)
    if (last?.[1] === value - 1) last[1] = value
    else ranges.push([value, value])
  }
  return ranges
}

function join(items: readonly string[], conjunction = 'and'): string {
  return [items.slice(0, -1).join(', '), items.at(-1)].filter(Boolean).join(` ${conjunction} `)
}

function formatTime(numbers: readonly number[]): string {
  return numbers.map((number) => String(number).padStart(2, '0')).join(':')
}
