/**
 * Translates the expressions of other schedulers to ours, and notices expressions that were
 * probably written for one of them.
 */

import { describeValue, invalidArgument } from '../../../client/internal.js'
import { translateNpmCron } from './npm-cron.js'

/**
 * The scheduler for which an expression was written.
 *
 * - `unix`: crontab, Kubernetes and most libraries. 0 and 7 are Sunday.
 * - `quartz`: 6 or 7 fields. 1 is Sunday, and 7 is Saturday.
 * - `aws`: Amazon EventBridge. 6 fields, from minute to year. 1 is Sunday.
 * - `spring`: 6 fields. A day must match both day fields, and steps in a week start on Monday.
 * - `node-cron`: 5 or 6 fields. A day must match both day fields.
 * - `npm-cron`: the package `cron` 4, and NestJS. A day field is restricted if it lacks a value.
 */
export type CronDialect = 'unix' | 'quartz' | 'aws' | 'spring' | 'node-cron' | 'npm-cron'

/** The numbers of fields that each dialect accepts. */
const FIELD_COUNTS: Readonly<Record<CronDialect, readonly number[]>> = {
  unix: [5, 6, 7],
  quartz: [6, 7],
  aws: [6],
  spring: [6],
  'node-cron': [5, 6],
  'npm-cron': [5, 6, 7],
}

const WEEKDAYS = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat']
/** Matches the numbers in a day-of-week field that stand for days, unlike those after `/` or `#`. */
const WEEKDAY_NUMBERS = /(?<=^|[,-])\d+/g

/** @throws {ConclaveError} `invalid-argument`. */
export function checkDialect(dialect: CronDialect | undefined): void {
  if (dialect === undefined || Object.hasOwn(FIELD_COUNTS, dialect)) return
  throw invalidArgument(
    `dialect must be one of ${Object.keys(FIELD_COUNTS).join(', ')}, not ${describeValue(dialect)}.`,
  )
}

/**
 * Returns the `unix` expression for the same times.
 *
 * @param text a nickname, or fields separated by single spaces.
 * @throws {ConclaveError} `invalid-argument`: the dialect does not allow the expression.
 */
export function translateExpression(text: string, dialect: CronDialect): string {
  if (dialect === 'npm-cron') return translateNpmCron(text)
  if (dialect === 'unix' || text.startsWith('@')) return text
  const refuse = (problem: string) =>
    invalidArgument(`The schedule '${text}' is invalid in the dialect '${dialect}': ${problem}.`)
  const fields = (dialect === 'aws' ? text.replace(/^cron\( ?(.*?) ?\)$/, '$1') : text).split(' ')
  if (!FIELD_COUNTS[dialect].includes(fields.length))
    throw refuse(`it has ${fields.length} fields instead of ${FIELD_COUNTS[dialect].join(' or ')}`)
  if (dialect === 'aws') fields.unshift('0')
  const { ofMonth, ofWeek, at } = findDayFields(fields)
  if (dialect === 'spring' || dialect === 'node-cron') {
    const days = dialect === 'spring' ? extendStepsToSunday(ofWeek) : ofWeek
    fields[at] = isRestricted(ofMonth) && isRestricted(days) ? `+${days}` : days
    return fields.join(' ')
  }
  if (!/^[*?]$/.test(ofMonth) && !/^[*?]$/.test(ofWeek))
    throw refuse("either the day of month or the day of week must be '?'")
  fields[at] = ofWeek.replace(/^L$/i, '7').replace(WEEKDAY_NUMBERS, (number) => {
    const name = WEEKDAYS[Number(number) - 1]
    if (name === undefined) throw refuse(`days of the week are 1 (Sunday) to 7, not ${number}`)
    return name
  })
  return fields.map((field) => field.replace(/^\//, '*/')).join(' ')
}

/** Returns a warning if the expression seems to be in a dialect that reads it differently. */
export function describeDialectRisk(text: string): string | undefined {
  const fields = text.split(' ')
  if (fields.length < 5) return undefined
  const { ofMonth, ofWeek } = findDayFields(fields)
  const [number] = ofWeek.match(WEEKDAY_NUMBERS)?.map(Number) ?? []
  // Quartz has no day 0, and needs a `?` in one of the day fields.
  const isQuartzDay = number !== undefined && !/(^|[,-])0+(?!\d)/.test(ofWeek) && number <= 7
  const looksLikeQuartz =
    ofMonth === '?' || fields.length === 7 || (fields.length === 6 && /[L#]/i.test(ofWeek))
  if (isQuartzDay && looksLikeQuartz)
    return `In the schedule '${text}', the day of week ${number} is '${WEEKDAYS[number % 7]}', but in Quartz it is '${WEEKDAYS[number - 1]}'. Write the day's name, or set dialect to 'quartz' or 'unix'.`
  if (fields.length === 6 && isRestricted(ofMonth) && isRestricted(ofWeek))
    return `The schedule '${text}' runs on days that match either day field, but in Spring and node-cron a day must match both. Set dialect to 'spring', 'node-cron' or 'unix'.`
  return undefined
}

/** Whether the expression has the form that only Amazon EventBridge accepts. */
export function isAwsExpression(text: string): boolean {
  const fields = text.split(' ')
  return fields.length === 6 && (text.startsWith('cron(') || fields[2] === '?' || fields[4] === '?')
}

/** `at` is the index of the day of the week. */
function findDayFields(fields: readonly string[]) {
  const at = fields.length === 5 ? 4 : 5
  return { ofMonth: fields[at - 2]!, ofWeek: fields[at]!, at }
}

/** Whether a day field takes part in the rule that a day must match either of the two. */
function isRestricted(field: string): boolean {
  return !/^[*?+]/.test(field)
}

/** Spring's week is 1 to 7, so a step without an end includes the Sunday that follows. */
function extendStepsToSunday(ofWeek: string): string {
  return ofWeek
    .replace(/(?<=^|,)\*\//g, '1-7/')
    .replace(/(?<=^|,)(\w+)\//g, (_, first: string) => `${first}-7/`)
}
