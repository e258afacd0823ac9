/**
 * Parses schedules and computes their instants.
 *
 * The result depends only on the text, the options and the time zone rules. Instants are
 * milliseconds since 1970-01-01T00:00Z, in the years 1970 to 2199. See
 * docs/reference/recipes/cron-expressions.md.
 */

import {
  checkInteger,
  checkOptions,
  describeValue,
  invalidArgument,
  type OptionTable,
} from '../../../client/internal.js'
import { checkNotEmpty } from '../../core/checks/names.js'
import { DAY_SECONDS, daysFromCivil, YEAR_MAX } from './civil-time.js'
import { CronSchedule, type DstRule } from './cron-schedule.js'
import {
  type CronDialect,
  checkDialect,
  describeDialectRisk,
  isAwsExpression,
  translateExpression,
} from './dialects.js'
import { NEVER, type Occurrences, parseAt, parseEvery } from './every.js'
import { parseExpression } from './expression.js'
import { getTimeZone } from './time-zone.js'
import { checkZoneName, describeZoneRisk } from './zone-names.js'

export type { DstRule } from './cron-schedule.js'
export type { CronDialect } from './dialects.js'

/** Options for {@link parseSchedule}. */
export interface ScheduleOptions {
  /**
   * IANA time zone in which the fields apply. Default: the zone that a prefix `CRON_TZ=` or `TZ=`
   * names, or else `UTC`, whatever the process uses.
   */
  readonly timeZone?: string | undefined
  /**
   * What happens to fixed times of day when the clocks change. Default: `debian`.
   *
   * - `debian`: skipped times run right after the change; repeated times run once.
   * - `skip`: skipped times do not run; repeated times run once.
   * - `twice`: skipped times do not run; repeated times run twice.
   */
  readonly dst?: DstRule | undefined
  /**
   * Name from which the value of `H` is derived, such as the job's name. Required if the expression
   * contains `H`. Must not be empty.
   */
  readonly name?: string | undefined
  /**
   * Whether a day must match one of the two day fields or both, if both are restricted (neither
   * begins with `*` or `?`). Default: `or`, as in cron.
   */
  readonly dayMatch?: 'or' | 'and' | undefined
  /**
   * The scheduler for which the expression was written. Default: `unix`, with a warning if the
   * expression shows signs of another dialect.
   */
  readonly dialect?: CronDialect | undefined
}

const OPTIONS: OptionTable<ScheduleOptions> = {
  timeZone: true,
  dst: true,
  name: checkNotEmpty,
  dayMatch: true,
  dialect: true,
}

/** The instants of a schedule, in milliseconds since 1970-01-01T00:00Z. */
export interface Schedule {
  /** The expression with single spaces. */
  readonly text: string
  /** Reasons why the schedule may not mean what its author intended, each with the remedy. */
  readonly warnings: readonly string[]
  /** Returns the first instant after `afterMs`; undefined if there is none up to 2199. */
  next(afterMs: number): number | undefined
  /** Returns the last instant before `beforeMs`; undefined if there is none since 1970. */
  previous(beforeMs: number): number | undefined
  /** Whether the schedule has an instant at exactly this millisecond. */
  matches(atMs: number): boolean
  /** Returns up to `count` of the next instants; `count` is at most 10,000. */
  upcoming(afterMs: number, count: number): number[]
}

/** A schedule in the form in which it is stored. */
export interface PlainSchedule {
  /** In the dialect `unix`, without a prefix. Unchanged if it already had this form. */
  readonly text: string
  /** Undefined if neither the options nor a prefix name a zone. */
  readonly timeZone: string | undefined
  /** Whether the instants depend on the zone, unlike those of `@every`. */
  readonly isLocal: boolean
  readonly warnings: readonly string[]
}

const ZONE_PREFIX = /^(?:CRON_)?TZ=(["']?)(\S*)\1 /i
const NO_WARNINGS: readonly string[] = Object.freeze([])

const TEXT_LENGTH_MAX = 1_000
const COUNT_MAX = 10_000
const TIME_MS_MAX = daysFromCivil(YEAR_MAX + 1, 1, 1) * DAY_SECONDS * 1_000 - 1

/** The nicknames that stand for an expression. */
export const NICKNAMES: Readonly<Record<string, string>> = {
  '@yearly': '0 0 1 1 *',
  '@annually': '0 0 1 1 *',
  '@monthly': '0 0 1 * *',
  '@weekly': '0 0 * * 0',
  '@daily': '0 0 * * *',
  '@midnight': '0 0 * * *',
  '@hourly': '0 * * * *',
  '@minutely': '* * * * *',
}
const NICKNAMES_ALLOWED = [...Object.keys(NICKNAMES), '@every', '@at', '@manually', '@never']

/**
 * Parses a schedule: five, six or seven fields, or a nickname such as `@daily`. A prefix such
 * as `CRON_TZ=Europe/Berlin` sets the time zone.
 *
 * @throws {ConclaveError} `invalid-argument`: a field is invalid, no day ever matches, or the time
 *   zone is not an IANA name. The message names the field, the column and the accepted syntax.
 * @example
 * const schedule = parseSchedule('30 2 * * mon-fri', { timeZone: 'Europe/Berlin' })
 * const nextAtMs = schedule.next(client.clock.wall())
 */
export function parseSchedule(text: string, options: ScheduleOptions = {}): Schedule {
  const { text: plain, timeZone = 'UTC', isLocal, warnings } = toPlainSchedule(text, options)
  if (isLocal) checkZoneName(timeZone)
  const occurrences = parseOccurrences(plain, { ...options, timeZone })
  return new ParsedSchedule(toSingleSpaces(text), occurrences, warnings)
}

/**
 * Parses the text of a {@link PlainSchedule}. Accepts every zone that `Intl` knows, because stored
 * jobs may have an abbreviation.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function parsePlainSchedule(text: string, options: ScheduleOptions): Schedule {
  checkScheduleOptions(options)
  return new ParsedSchedule(text, parseOccurrences(text, options), NO_WARNINGS)
}

/**
 * Translates the dialect of a schedule, and takes the zone out of its prefix. Checks neither the
 * fields nor the zone.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function toPlainSchedule(text: string, options: ScheduleOptions): PlainSchedule {
  checkScheduleOptions(options)
  if (typeof text !== 'string' || text.trim() === '')
    throw invalidArgument(
      `The schedule must have five fields or be a nickname such as @daily, not ${describeValue(text)}.`,
    )
  if (text.length > TEXT_LENGTH_MAX)
    throw invalidArgument(
      `The schedule must have at most ${TEXT_LENGTH_MAX} characters, not ${text.length}.`,
    )
  const { dialect } = options
  const spaced = toSingleSpaces(text)
  const [prefix = '', , timeZone = options.timeZone] = ZONE_PREFIX.exec(spaced) ?? []
  if (options.timeZone !== undefined && timeZone !== options.timeZone)
    throw invalidArgument(
      `The schedule '${spaced}' names another time zone than timeZone, ${describeValue(options.timeZone)}. Remove one of them.`,
    )
  const body = spaced.slice(prefix.length)
  const isGuess = dialect === undefined && !body.startsWith('@')
  if (isGuess && isAwsExpression(body))
    throw invalidArgument(
      `The schedule '${body}' is invalid: of 6 fields, the first is the second, and '?' is allowed in day fields only. If it is from Amazon EventBridge, set dialect to 'aws'.`,
    )
  const plain = translateExpression(body, dialect ?? 'unix')
  const isLocal = !/^@(every|at|manually|never)\b/i.test(body)
  const warnings = [
    isGuess ? describeDialectRisk(body) : undefined,
    isLocal && timeZone !== undefined ? describeZoneRisk(timeZone) : undefined,
  ].filter((warning) => warning !== undefined)
  return { text: plain === spaced ? text : plain, timeZone, isLocal, warnings }
}

function toSingleSpaces(text: string): string {
  return text.trim().replace(/\s+/g, ' ')
}

function parseOccurrences(text: string, options: ScheduleOptions): Occurrences {
  const spaced = toSingleSpaces(text)
  return spaced.startsWith('@') ? parseNickname(spaced, options) : parseFields(spaced, options)
}

/** @throws {ConclaveError} `invalid-argument`. */
function checkScheduleOptions(options: ScheduleOptions): void {
  checkOptions(options, OPTIONS)
  const { dst = 'debian', dayMatch = 'or' } = options
  if (!['debian', 'skip', 'twice'].includes(dst))
    throw invalidArgument(`dst must be 'debian', 'skip' or 'twice', not ${describeValue(dst)}.`)
  if (!['or', 'and'].includes(dayMatch))
    throw invalidArgument(`dayMatch must be 'or' or 'and', not ${describeValue(dayMatch)}.`)
  checkDialect(options.dialect)
}

function parseNickname(text: string, options: ScheduleOptions): Occurrences {
  const [nickname, ...rest] = text.split(' ')
  const known = nickname!.toLowerCase()
  const argument = rest.join(' ')
  if (known === '@every') return parseEvery(argument)
  if (known === '@at') return parseAt(argument)
  if (rest.length > 0)
    throw invalidArgument(`${nickname} takes no argument, but is followed by '${argument}'.`)
  if (known === '@manually' || known === '@never') return NEVER
  const expression = NICKNAMES[known]
  if (expression !== undefined) return parseFields(expression, options)
  throw invalidArgument(`${nickname} is not a schedule. Allowed: ${NICKNAMES_ALLOWED.join(', ')}.`)
}

function parseFields(text: string, options: ScheduleOptions): Occurrences {
  const { timeZone = 'UTC', dst = 'debian', name, dayMatch = 'or' } = options
  const expression = parseExpression(text, { name, dayMatch })
  const cron = new CronSchedule(expression, getTimeZone(timeZone), dst)
  return {
    next: (afterMs) => toMs(cron.atOrAfter(Math.floor(afterMs / 1_000) + 1)),
    previous: (beforeMs) => toMs(cron.atOrBefore(Math.ceil(beforeMs / 1_000) - 1)),
  }
}

function toMs(seconds: number | undefined): number | undefined {
  return seconds === undefined ? undefined : seconds * 1_000
}

/** Limits occurrences to the supported years. */
class ParsedSchedule implements Schedule {
  readonly text: string
  readonly warnings: readonly string[]
  readonly #occurrences: Occurrences

  constructor(text: string, times: Occurrences, warnings: readonly string[]) {
    this.text = text
    this.warnings = warnings
    this.#occurrences = times
  }

  next(afterMs: number): number | undefined {
    checkTime(afterMs)
    if (afterMs >= TIME_MS_MAX) return undefined
    const found = this.#occurrences.next(Math.max(afterMs, -1))
    return found !== undefined && found <= TIME_MS_MAX ? found : undefined
  }

  previous(beforeMs: number): number | undefined {
    checkTime(beforeMs)
    if (beforeMs <= 0) return undefined
    const found = this.#occurrences.previous(Math.min(beforeMs, TIME_MS_MAX + 1))
    return found !== undefined && found >= 0 ? found : undefined
  }

  matches(atMs: number): boolean {
    checkTime(atMs)
    return this.next(atMs - 1) === atMs
  }

  upcoming(afterMs: number, count: number): number[] {
    checkInteger(count, 'count', 0, COUNT_MAX)
    const found: number[] = []
    for (let at = this.next(afterMs); at !== undefined && found.length < count; at = this.next(at))
      found.push(at)
    return found
  }
}

/** @throws {ConclaveError} `invalid-argument`. */
function checkTime(ms: number): void {
  if (!Number.isFinite(ms))
    throw invalidArgument(
      `The time must be milliseconds since 1970-01-01T00:00Z, not ${describeValue(ms)}.`,
    )
}
