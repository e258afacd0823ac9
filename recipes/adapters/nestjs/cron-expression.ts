/** Named schedules, with the names and times that they have in `@nestjs/schedule`. */

const HOURS = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11] as const
const HOUR_STEPS = [2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12] as const
const SHORT_STEPS = [5, 10, 30] as const

/** Creates one entry for each number, named `<before><number><after>`. */
function numbered<N extends number, Before extends string, After extends string>(
  before: Before,
  numbers: readonly N[],
  after: After,
  toExpression: (number: number) => string,
) {
  const entries = numbers.map((number) => [`${before}${number}${after}`, toExpression(number)])
  return Object.fromEntries(entries) as Readonly<Record<`${Before}${N}${After}`, string>>
}

/** A common schedule for the decorator `Cron`, such as `CronExpression.EVERY_DAY_AT_3AM`. */
export const CronExpression = Object.freeze({
  EVERY_SECOND: '* * * * * *',
  ...numbered('EVERY_', SHORT_STEPS, '_SECONDS', (step) => `*/${step} * * * * *`),
  EVERY_MINUTE: '* * * * *',
  ...numbered('EVERY_', SHORT_STEPS, '_MINUTES', (step) => `*/${step} * * * *`),
  EVERY_30_MINUTES_BETWEEN_9AM_AND_5PM: '*/30 9-17 * * *',
  EVERY_30_MINUTES_BETWEEN_9AM_AND_6PM: '*/30 9-18 * * *',
  EVERY_30_MINUTES_BETWEEN_10AM_AND_7PM: '*/30 10-19 * * *',
  EVERY_HOUR: '0 * * * *',
  ...numbered('EVERY_', HOUR_STEPS, '_HOURS', (step) => `0 */${step} * * *`),
  EVERY_2ND_HOUR: '0 */2 * * *',
  EVERY_2ND_HOUR_FROM_1AM_THROUGH_11PM: '0 1-23/2 * * *',
  EVERY_DAY_AT_MIDNIGHT: '0 0 * * *',
  ...numbered('EVERY_DAY_AT_', HOURS, 'AM', (hour) => `0 ${hour} * * *`),
  EVERY_DAY_AT_NOON: '0 12 * * *',
  ...numbered('EVERY_DAY_AT_', HOURS, 'PM', (hour) => `0 ${hour + 12} * * *`),
  ...numbered('MONDAY_TO_FRIDAY_AT_', HOURS, 'AM', (hour) => `0 ${hour} * * mon-fri`),
  MONDAY_TO_FRIDAY_AT_09_30AM: '30 9 * * mon-fri',
  MONDAY_TO_FRIDAY_AT_11_30AM: '30 11 * * mon-fri',
  MONDAY_TO_FRIDAY_AT_12PM: '0 12 * * mon-fri',
  ...numbered('MONDAY_TO_FRIDAY_AT_', HOURS, 'PM', (hour) => `0 ${hour + 12} * * mon-fri`),
  EVERY_WEEKDAY: '0 0 * * mon-fri',
  EVERY_WEEKEND: '0 0 * * sat,sun',
  EVERY_WEEK: '0 0 * * sun',
  EVERY_1ST_DAY_OF_MONTH_AT_MIDNIGHT: '0 0 1 * *',
  EVERY_1ST_DAY_OF_MONTH_AT_NOON: '0 12 1 * *',
  EVERY_2ND_MONTH: '0 0 1 */2 *',
  EVERY_QUARTER: '0 0 1 */3 *',
  EVERY_6_MONTHS: '0 0 1 */6 *',
  EVERY_YEAR: '0 0 1 1 *',
})

/** A common schedule for the decorator `Cron`, as a type. */
export type CronExpression = string
