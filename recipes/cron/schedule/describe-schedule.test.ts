/** Tests the words for schedules. */

import { expect, test } from '@jest/globals'
import { describeSchedule } from './describe-schedule.js'
import { parseSchedule } from './schedule.js'

test.each([
  ['* * * * *', 'Every minute'],
  ['*/2 * * * * *', 'Every 2 seconds'],
  ['30 * * * * *', 'At second 30 of every minute'],
  ['@hourly', 'Every hour'],
  ['0 */3 * * *', 'Every 3 hours'],
  ['@weekly', 'At 00:00, on Sunday'],
  ['@every 1h30m', 'Every 1h30m'],
  ['@manually', 'Only when triggered'],
  ['0 6 * * mon-fri', 'At 06:00, on Monday to Friday'],
  ['15 30 6,18 * * ?', 'At 06:30:15 and 18:30:15, every day'],
  ['*/15 22-1 * * *', 'Every 15 minutes, from 00:00 to 01:59 and from 22:00 to 23:59'],
  ['*/25 * * * *', 'At minute 0, 25 and 50 of every hour'],
  ['0 0 L * *', 'At 00:00, on the last day of the month'],
  ['0 0 13 * fri', 'At 00:00, on day 13 of the month and also on Friday'],
  ['0 0 13 * +5,7', 'At 00:00, on day 13 of the month if that falls on Sunday or Friday'],
  ['0 0 */15 * 1', 'At 00:00, on day 1, 16 and 31 of the month if that falls on Monday'],
  ['0 0 1-31 * mon', 'At 00:00, every day'],
  ['0 0 0 1 jan,jul ? 2030', 'At 00:00, on day 1 of the month, in January and July, in 2030'],
  ['0 0 * * 5#3', undefined],
  ['0 0 15W * *', undefined],
  ['*/5 */5 * * * *', undefined],
])('describes %s', (schedule, words) => {
  parseSchedule(schedule)
  expect(describeSchedule(schedule, 'job')).toBe(words)
})

test('names the minute that H stands for', () => {
  const minute = parseSchedule('H * * * *', { name: 'report' }).next(0)! / 60_000
  expect(describeSchedule('H * * * *', 'report')).toBe(`At minute ${minute} of every hour`)
})
