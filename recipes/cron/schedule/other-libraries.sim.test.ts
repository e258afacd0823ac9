/**
 * Compares expressions with croner, cron-parser and node-cron. Known differences are listed in a
 * table.
 */

import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals'
import { CronExpressionParser } from 'cron-parser'
import { Cron } from 'croner'
import { createTask } from 'node-cron'
import fc from '../../../test/support/fast-check.js'
import { expressions, type GeneratedExpression, PLAIN } from './brute-force.test.fixture.js'
import { parseSchedule, type ScheduleOptions } from './schedule.js'

type Runs = (text: string, zone: string, afterMs: number, count: number) => number[]

const parseHere =
  (options: ScheduleOptions = {}): Runs =>
  (text, timeZone, afterMs, count) =>
    parseSchedule(text, { ...options, timeZone }).upcoming(afterMs, count)

const croner: Runs = (text, timezone, afterMs, count) =>
  new Cron(text, { paused: true, timezone })
    .nextRuns(count, new Date(afterMs))
    .map((date) => date.getTime())

const cronParser: Runs = (text, tz, afterMs, count) =>
  CronExpressionParser.parse(text, { tz, currentDate: new Date(afterMs) })
    .take(count)
    .map((date) => date.getTime())

/** node-cron searches from the current time, so the clock is set to the start of the search. */
const nodeCron: Runs = (text, timezone, afterMs, count) => {
  jest.setSystemTime(afterMs)
  const task = createTask(text, () => {}, { timezone })
  const runs = task.getNextRuns(count).map((date) => date.getTime())
  void task.destroy()
  return runs
}

/** Periods to compare, without clock changes. */
const PERIODS = [
  { zone: 'UTC', from: '2026-01-01T00:00Z', to: '2030-01-01T00:00Z' },
  { zone: 'Asia/Kathmandu', from: '2026-01-01T00:00Z', to: '2030-01-01T00:00Z' },
  { zone: 'America/New_York', from: '2026-03-09T00:00Z', to: '2026-10-31T00:00Z' },
  { zone: 'Australia/Lord_Howe', from: '2026-04-05T00:00Z', to: '2026-10-03T00:00Z' },
].map(({ zone, from, to }) => ({ zone, fromMs: Date.parse(from), toMs: Date.parse(to) }))

const COUNT = 8

beforeAll(() => {
  const doNotFake = [
    'nextTick',
    'setImmediate',
    'setTimeout',
    'clearTimeout',
    'performance',
  ] as const
  jest.useFakeTimers({ doNotFake: [...doNotFake] })
})
afterAll(() => {
  jest.useRealTimers()
})

/** The day fields of an expression. */
function dayFields(text: string): { dayOfMonth: string; month: string; dayOfWeek: string } {
  const [dayOfMonth, month, dayOfWeek] = text.split(' ').slice(-3) as [string, string, string]
  return { dayOfMonth, month, dayOfWeek }
}

/**
 * Whether one day field has a step on `*` and the other one is restricted. Libraries interpret this
 * differently.
 */
function isHalfWild(text: string): boolean {
  const { dayOfMonth, dayOfWeek } = dayFields(text)
  return dayOfMonth !== '*' && dayOfWeek !== '*' && /\*/.test(dayOfMonth + dayOfWeek)
}

function canRun(text: string): boolean {
  try {
    parseSchedule(text)
    return true
  } catch {
    return false
  }
}

async function expectSameRuns(other: Runs, own: Runs, isComparable: (text: string) => boolean) {
  const made = fc
    .boolean()
    .chain((seconds) => expressions({ seconds, kinds: PLAIN, secondKinds: PLAIN }))
  const judge = (
    { text }: GeneratedExpression,
    { zone, fromMs, toMs }: (typeof PERIODS)[0],
    at: number,
  ) => {
    fc.pre(canRun(text) && isComparable(text))
    const afterMs = Math.floor((fromMs + (toMs - fromMs) * at) / 1_000) * 1_000
    const within = (runs: number[]) => runs.filter((ms) => ms < toMs)
    expect(within(other(text, zone, afterMs, COUNT))).toEqual(
      within(own(text, zone, afterMs, COUNT)),
    )
  }
  const at = fc.double({ min: 0, max: 0.9, noNaN: true })
  await fc.assert(fc.property(made, fc.constantFrom(...PERIODS), at, judge), { numRuns: 150 })
}

describe('random expressions run at the same instants', () => {
  test('in croner', () => {
    return expectSameRuns(croner, parseHere(), (text) => !isHalfWild(text))
  })

  test('in cron-parser', () => {
    return expectSameRuns(cronParser, parseHere(), (text) => !isHalfWild(text))
  })

  test('in node-cron, which requires both day fields to match', () => {
    // node-cron takes a long time to find days that rarely coincide.
    const isPlain = (text: string) => {
      const { dayOfMonth, month, dayOfWeek } = dayFields(text)
      return [dayOfMonth, month, dayOfWeek].filter((field) => field !== '*').length <= 1
    }
    return expectSameRuns(nodeCron, parseHere({ dayMatch: 'and' }), isPlain)
  })
})

const ALL = { croner, 'cron-parser': cronParser, 'node-cron': nodeCron }
type Other = keyof typeof ALL

/** Extensions, and the libraries that support them. */
const EXTENSIONS: readonly (readonly [text: string, ...others: Other[]])[] = [
  ['0 0 L * *', 'croner', 'cron-parser', 'node-cron'],
  ['0 0 L 2 *', 'croner', 'cron-parser', 'node-cron'],
  ['0 0 1,L * *', 'croner', 'cron-parser', 'node-cron'],
  ['0 0 L-3 * *', 'node-cron'],
  ['0 0 15W * *', 'croner', 'node-cron'],
  ['0 0 1W * *', 'croner', 'node-cron'],
  ['0 0 LW * *', 'croner', 'node-cron'],
  ['0 0 * * 5L', 'croner', 'cron-parser', 'node-cron'],
  ['0 0 * * friL', 'croner', 'cron-parser', 'node-cron'],
  ['0 0 * * 5#2', 'croner', 'cron-parser', 'node-cron'],
  ['0 0 * * mon#5', 'croner', 'cron-parser', 'node-cron'],
  ['0 0 * * 1,5#2', 'croner', 'node-cron'],
  ['0 0 * * 1#5,2#5', 'croner', 'node-cron'],
  ['0 0 ? * 1', 'croner', 'cron-parser', 'node-cron'],
  ['0 0 1 * ?', 'croner', 'cron-parser', 'node-cron'],
  ['0 0 * * 0-7', 'croner', 'cron-parser', 'node-cron'],
  ['0 0 * * 5-7', 'croner', 'cron-parser', 'node-cron'],
  ['0 0 * * sat-sun', 'croner', 'node-cron'],
  ['0 0 * * fri-mon', 'node-cron'],
  ['0 22-2 * * *', 'node-cron'],
  ['0 0 1 nov-feb *', 'node-cron'],
  ['0 0 * jan-mar,dec SUN', 'croner', 'cron-parser', 'node-cron'],
  ['0 0 * * sunday', 'node-cron'],
  ['5/20 9 * * *', 'cron-parser'],
  ['0 0 13 * fri', 'croner', 'cron-parser'],
  ['0 0 29 2 *', 'croner', 'cron-parser', 'node-cron'],
  ['@weekly', 'croner', 'cron-parser', 'node-cron'],
  ['@monthly', 'croner', 'cron-parser', 'node-cron'],
]

describe('an extension has the same meaning in the libraries that support it', () => {
  test.each(EXTENSIONS.map(([text, ...others]) => ({ text, others })))(
    '$text',
    ({ text, others }) => {
      for (const other of others)
        for (const after of ['2026-01-05T10:00Z', '2027-06-30T23:59Z', '2028-02-28T00:00Z']) {
          const args = [text, 'UTC', Date.parse(after), COUNT] as const
          expect({ other, runs: ALL[other](...args) }).toEqual({
            other,
            runs: parseHere()(...args),
          })
        }
    },
  )
})

/**
 * Known differences, each with the first instant after a given time in the other library and in
 * conclave.
 */
const DIFFERENCES: readonly {
  readonly library: Other
  readonly text: string
  readonly why: string
  readonly after: string
  readonly zone?: string
  readonly there: string
  readonly here: string
}[] = [
  {
    ...{ library: 'croner', text: '0 0 */2 * 1', after: '2026-01-05T10:00' },
    why: 'treats a day field such as */2 as a restriction; conclave does not',
    ...{ there: '2026-01-07T00:00', here: '2026-01-19T00:00' },
  },
  {
    ...{ library: 'cron-parser', text: '0 0 */2 * 1', after: '2026-01-05T10:00' },
    why: 'same as croner',
    ...{ there: '2026-01-07T00:00', here: '2026-01-19T00:00' },
  },
  {
    ...{ library: 'node-cron', text: '0 0 13 * 5', after: '2026-01-05T10:00' },
    why: 'requires both day fields to match; conclave requires only one by default',
    ...{ there: '2026-02-13T00:00', here: '2026-01-09T00:00' },
  },
  {
    ...{ library: 'cron-parser', text: '*/90 * * * *', after: '2026-01-05T10:00' },
    why: 'accepts a step beyond the range and uses the first value; conclave rejects it',
    ...{ there: '2026-01-05T11:00', here: 'rejected' },
  },
  {
    ...{
      library: 'cron-parser',
      text: '30 2 * * *',
      after: '2026-03-08T05:00',
      zone: 'America/New_York',
    },
    why: 'runs a time that DST skips an hour later; conclave runs it right after the change',
    ...{ there: '2026-03-08T07:30', here: '2026-03-08T07:00' },
  },
  {
    ...{
      library: 'node-cron',
      text: '30 2 * * *',
      after: '2026-03-08T05:00',
      zone: 'America/New_York',
    },
    why: 'drops a time that DST skips; conclave runs it right after the change',
    ...{ there: '2026-03-09T06:30', here: '2026-03-08T07:00' },
  },
  {
    ...{
      library: 'node-cron',
      text: '0 * * * *',
      after: '2026-11-01T05:00',
      zone: 'America/New_York',
    },
    why: 'does not run an hourly job in the hour that DST repeats; conclave does',
    ...{ there: '2026-11-01T07:00', here: '2026-11-01T06:00' },
  },
  {
    ...{
      library: 'cron-parser',
      text: '0 */2 * * *',
      after: '2026-03-08T06:00',
      zone: 'America/New_York',
    },
    why: 'moves the run at 2:00, which DST skips, to 3:00; conclave runs next at 4:00',
    ...{ there: '2026-03-08T07:00', here: '2026-03-08T08:00' },
  },
  {
    ...{
      library: 'croner',
      text: '0 0-3 * * *',
      after: '2026-11-01T05:00',
      zone: 'America/New_York',
    },
    why: 'runs a range of hours again in the hour that DST repeats; conclave does not',
    ...{ there: '2026-11-01T06:00', here: '2026-11-01T07:00' },
  },
]

describe('a known difference', () => {
  const first = (runs: () => number[]) => {
    try {
      return new Date(runs()[0]!).toISOString().slice(0, 16)
    } catch {
      return 'rejected'
    }
  }

  test.each(DIFFERENCES)('$library, $text: $why', (row) => {
    const args = [row.text, row.zone ?? 'UTC', Date.parse(`${row.after}Z`), 1] as const
    expect(first(() => ALL[row.library](...args))).toBe(row.there)
    expect(first(() => parseHere()(...args))).toBe(row.here)
  })
})
