/**
 * The checker for jobs whose schedule changes accepts correct runs and names each kind of
 * violation.
 */

import { expect, test } from '@jest/globals'
import { type CronPut, checkCronTimes } from './cron-times.js'

const call = (second: number, fencingToken: number) => ({
  ...{ job: 'beat', node: 'a', scheduledMs: 1_000 * second, attempt: 1, fencingToken },
  ...{ startMs: 0, heldUntilMs: 0 },
})
const PUTS: readonly CronPut[] = [
  { job: 'beat', revision: 10, putMs: 100_000, schedule: '* * * * * *' },
  { job: 'beat', revision: 20, putMs: 110_000, schedule: '*/5 * * * * *' },
  { job: 'beat', revision: 30, putMs: 200_000, schedule: '*/5 * * * * *' },
]
const rules = (...calls: ReturnType<typeof call>[]) =>
  checkCronTimes(calls, PUTS).map(({ rule }) => rule)

test('accepts ticks after a change, even if the job has been changed again since then', () => {
  expect(rules(call(101, 11), call(115, 21), call(120, 31))).toEqual([])
})

test.each([
  ['cron: unscheduled tick', call(116, 21)],
  ['cron: unscheduled tick', call(101, 9)],
  ['cron: outdated tick', call(100, 21)],
  ['cron: outdated tick', call(100, 31)],
])('detects: %s', (rule, wrong) => {
  expect(rules(wrong)).toEqual([rule])
})
