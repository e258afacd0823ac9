/** Compares the times of `@Cron()` with those that `@nestjs/schedule` computes. */

import { execFileSync } from 'node:child_process'
import { expect, test } from '@jest/globals'
import { CronExpression as Theirs } from '@nestjs/schedule'
import { CronTime } from 'cron'
import { parseSchedule } from '../../index.js'
import { CronExpression } from './cron-expression.js'
import { type CronOptions, toSchedule } from './cron-job.js'

const FROM_MS = Date.parse('2027-01-29T22:10:20Z')
const COUNT = 12

function listOurs(time: string | Date, given: CronOptions, fromMs = FROM_MS): number[] {
  const [expression, { timeZone = '', dialect = 'unix' }] = toSchedule(time, given)
  return [...parseSchedule(expression, { timeZone, dialect }).upcoming(fromMs, COUNT)]
}

function listTheirs(expression: string, zone: string, count = COUNT): number[] {
  const time = new CronTime(expression, zone)
  let last = new Date(FROM_MS)
  return Array.from({ length: count }, () => {
    last = time.getNextDateFrom(last, zone).toJSDate()
    return last.getTime()
  })
}

test('every named expression has the same times', () => {
  expect(Object.keys(CronExpression).sort()).toEqual(Object.keys(Theirs).sort())
  for (const [name, theirs] of Object.entries(Theirs))
    for (const ours of [theirs, CronExpression[name as keyof typeof CronExpression]])
      expect([name, listOurs(ours, { timeZone: 'UTC' }).slice(0, 4)]).toEqual([
        name,
        listTheirs(theirs, 'UTC', 4),
      ])
})

test.each([
  ...['0 0 */2 * mon', '0 0 13 * FRI', '0 0 1-31 * 1', '0 0 5 * 0-6', '0 0 5 * */2', '0 0 * * 1/2'],
  ...['0 0 0 13 * 5', '*/90 * * * *', '0 */36 * * *', '5/20 * * * * *', '0 0 * jan-mar 5-7'],
  ...['@secondly', '@weekdays', '@Weekends', '@daily', ' 0  4 * * * ', '0 0 5 * sun-sat'],
])("'%s' has the same times", (expression) => {
  expect(listOurs(expression, { timeZone: 'Asia/Tokyo' })).toEqual(
    listTheirs(expression, 'Asia/Tokyo'),
  )
})

test.each<[CronOptions, string]>([
  [{}, 'system'],
  [{ utcOffset: 120 }, 'UTC+2'],
  [{ utcOffset: -480 }, 'UTC-8'],
  [{ utcOffset: 330 }, 'UTC+5:30'],
  [{ timeZone: 'UTC-9:30' }, 'UTC-9:30'],
])('%j is the zone %s', (options, zone) => {
  expect(listOurs('0 4 * * *', options)).toEqual(listTheirs('0 4 * * *', zone))
})

test('an hourly job also runs in the hour that repeats', () => {
  const ticks = listOurs(
    Theirs.EVERY_HOUR,
    { timeZone: 'Europe/Berlin' },
    Date.parse('2027-10-30T20:00Z'),
  )
  expect(ticks.at(-1)! - ticks[0]!).toBe((COUNT - 1) * 3_600_000)
})

test('a date runs once, unless it has passed', () => {
  expect(listOurs(new Date(FROM_MS + 1_500), {})).toEqual([FROM_MS + 1_500])
  expect(listOurs(new Date(FROM_MS - 1_500), {})).toEqual([])
})

test('invalid arguments name the remedy', () => {
  expect(() => toSchedule(new Date(Number.NaN), {})).toThrow('a cron expression or a Date')
  expect(() => toSchedule('@daily', { utcOffset: 7 })).toThrow('in minutes')
  expect(() => toSchedule('@daily', { utcOffset: 60, timeZone: 'UTC' })).toThrow('Pass one')
})

test.each([
  ['', 'UTC'],
  ['CST-8', 'Etc/GMT-8'],
  ['PST8', 'Etc/GMT+8'],
  ['Europe/Berlin', 'Europe/Berlin'],
  ['XYZ13', expect.stringMatching(/no IANA name.*XYZ13|^UTC$/)],
])('with TZ=%s, the default zone is %s', (TZ, expected) => {
  const program = `import('./dist/recipes/adapters/nestjs/cron-zone.js')
    .then((zone) => zone.translateNestZone())
    .then(console.log, (error) => console.log(error.message))`
  const env = { ...process.env, TZ }
  expect(`${execFileSync(process.execPath, ['-e', program], { env })}`.trim()).toEqual(expected)
})

test('a job does not make up for downtime unless it asks to, and its triggers wait', () => {
  const [, options] = toSchedule('@daily', { waitForCompletion: true })
  expect(options).toMatchObject({ catchUp: 'all', windowMs: 60_000 })
  expect(options).not.toHaveProperty('overlap')
  expect(toSchedule('@daily', { catchUp: 'one' })[1]).not.toHaveProperty('windowMs')
})
