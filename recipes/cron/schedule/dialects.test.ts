/** Schedules as people paste them: from other schedulers, with prefixes and with abbreviations. */

import { describe, expect, test } from '@jest/globals'
import { type CronDialect, parseSchedule, type ScheduleOptions } from './schedule.js'

/** Tuesday, 1 June 2027. */
const JUNE_MS = Date.parse('2027-06-01T00:00Z')

/** Returns the next times as `MM-DDThh:mm`. */
function upcoming(text: string, options: ScheduleOptions, count = 1): string {
  return parseSchedule(text, options)
    .upcoming(JUNE_MS, count)
    .map((ms) => new Date(ms).toISOString().slice(5, 16))
    .join(' ')
}

describe('dialect', () => {
  test.each<[CronDialect, string, string]>([
    ['unix', '0 15 10 ? * 6L', '06-26T10:15'],
    ['quartz', '0 15 10 ? * 6L', '06-25T10:15'],
    ['quartz', '0 15 10 ? * 6#3 2027', '06-18T10:15'],
    ['quartz', '0 0 9 ? * 1', '06-06T09:00'],
    ['quartz', '0 0 9 ? * L', '06-05T09:00'],
    ['quartz', '0 0 9 ? * 5-2', '06-03T09:00 06-04T09:00 06-05T09:00 06-06T09:00 06-07T09:00'],
    ['quartz', '0 0 9 ? * 2/2', '06-02T09:00 06-04T09:00 06-07T09:00'],
    ['quartz', '0 0 9 ? * MON,7', '06-05T09:00 06-07T09:00'],
    ['quartz', '0 /20 9 1/1 * ? *', '06-01T09:00 06-01T09:20'],
    ['aws', '0 18 ? * 2-6 *', '06-01T18:00 06-02T18:00 06-03T18:00 06-04T18:00 06-07T18:00'],
    ['aws', 'cron(15 10 L * ? 2027)', '06-30T10:15'],
    ['spring', '0 0 9 13 * FRI', '08-13T09:00'],
    ['spring', '0 0 9 ? * 5L', '06-25T09:00'],
    ['spring', '0 0 9 * * */3', '06-03T09:00 06-06T09:00 06-07T09:00'],
    ['spring', '0 0 9 * * FRI/2', '06-04T09:00 06-06T09:00'],
    ['spring', '@daily', '06-02T00:00'],
    ['node-cron', '0 9 1-7 * 1', '06-07T09:00 07-05T09:00'],
    ['npm-cron', '0 0 1 * 0-6', '07-01T00:00 08-01T00:00'],
    ['npm-cron', '0 0 */2 * mon', '06-03T00:00 06-05T00:00 06-07T00:00'],
    ['npm-cron', '@weekends', '06-05T00:00 06-06T00:00 06-12T00:00'],
    ['npm-cron', 'CRON_TZ=Asia/Tokyo 0 9 1 * 0-6', '07-01T00:00'],
    ['npm-cron', '@every 90m', '06-01T01:30'],
  ])("%s reads '%s'", (dialect, text, times) => {
    expect(upcoming(text, { dialect }, times.split(' ').length)).toBe(times)
    expect(parseSchedule(text, { dialect }).warnings).toEqual([])
  })

  test.each<[CronDialect | undefined, string, RegExp]>([
    ['quartz', '15 10 ? * 6', /5 fields instead of 6 or 7/],
    ['quartz', '0 15 10 ? * 0', /1 \(Sunday\) to 7, not 0/],
    ['quartz', '0 15 10 1 * 2', /must be '\?'/],
    ['Quartz' as never, '* * * * *', /dialect must be one of/],
    [undefined, '0 18 ? * MON-FRI *', /set dialect to 'aws'/],
    [undefined, 'cron(0 12 * * ? *)', /set dialect to 'aws'/],
  ])("%s refuses '%s'", (dialect, text, message) => {
    expect(() => parseSchedule(text, dialect === undefined ? {} : { dialect })).toThrow(message)
  })

  test.each([
    ['0 15 10 ? * 6L', /6 is 'sat', but in Quartz it is 'fri'/],
    ['0 15 10 ? * 2-6', /Quartz/],
    ['0 15 10 * * 6#3', /Quartz/],
    ['0 15 10 * * 1 2027', /Quartz/],
    ['0 0 9 1-7 * MON', /Spring/],
  ])("is suggested for '%s'", (text, warning) => {
    expect(parseSchedule(text).warnings).toEqual([expect.stringMatching(warning)])
  })

  test.each(['0 9 * * 1-5', '0 0 9 * * 1', '0 0 9 ? * fri#2', '0 0 9 ? * 0', '0 0 9 13 * +fri'])(
    "is not suggested for '%s'",
    (text) => expect(parseSchedule(text).warnings).toEqual([]),
  )
})

describe('a prefix', () => {
  test.each([
    'CRON_TZ=Asia/Tokyo 30 9 * * *',
    'TZ=Asia/Tokyo  30 9 * * *',
    'CRON_TZ="Asia/Tokyo"\r\n30 9 * * *',
  ])('sets the time zone: %j', (text) => {
    expect(upcoming(text, {})).toBe('06-01T00:30')
    expect(upcoming(text, { timeZone: 'Asia/Tokyo' })).toBe('06-01T00:30')
    expect(() => upcoming(text, { timeZone: 'UTC' })).toThrow(/another time zone/)
  })

  test('works with nicknames and dialects', () => {
    expect(upcoming('TZ=Asia/Tokyo @daily', {})).toBe('06-01T15:00')
    expect(upcoming('TZ=Asia/Tokyo 0 0 9 ? * 1', { dialect: 'quartz' })).toBe('06-06T00:00')
  })
})

describe('a time zone', () => {
  test.each([
    ['BST', 'Europe/London'],
    ['bst', 'Europe/London'],
    ['AST', 'America/Puerto_Rico'],
    ['NST', 'America/St_Johns'],
    ['IST', 'Europe/Dublin'],
    ['CEST', 'Europe/Berlin'],
    ['UTC+8', 'Etc/GMT-8'],
  ])('%s is refused, and %s is suggested', (timeZone, name) => {
    expect(() => parseSchedule('@daily', { timeZone })).toThrow(name)
    expect(() => parseSchedule(`TZ=${timeZone} 0 9 * * *`)).toThrow(name)
  })

  test('of three letters is accepted only if it is an IANA name or has one common meaning', () => {
    const letters = [...'ABCDEFGHIJKLMNOPQRSTUVWXYZ']
    const isAccepted = (timeZone: string) => {
      try {
        return parseSchedule('@daily', { timeZone }) !== undefined
      } catch {
        return false
      }
    }
    const accepted = letters.flatMap((a) => letters.map((b) => `${a}${b}T`)).filter(isAccepted)
    expect(accepted.join(' ')).toBe('AET CAT CET EAT EET EST GMT HST JST MET MST PST UCT WET')
  })

  test('without daylight saving time that looks like one with it has a warning', () => {
    const { warnings } = parseSchedule('@daily', { timeZone: 'EST' })
    expect(warnings).toEqual([expect.stringMatching(/no daylight saving.*America\/New_York/)])
  })
})
