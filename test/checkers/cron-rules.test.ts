/** The cron checker accepts correct runs and names each kind of violation. */

import { expect, test } from '@jest/globals'
import { type CronCall, type CronGuarantees, checkCron } from './cron-rules.js'
import { findMoveMs } from './cron-times.js'

/** Creates a handler call for the tick at the given second. The call takes half a second. */
function call(second: number, change: Partial<CronCall> = {}): CronCall {
  const startMs = change.startMs ?? 1_000 * second
  return {
    job: 'beat',
    node: 'a',
    scheduledMs: 1_000 * second,
    attempt: 1,
    fencingToken: 10 * second,
    startMs,
    heldUntilMs: startMs + 500,
    ...change,
  }
}

const rules = (calls: readonly CronCall[], guarantees: CronGuarantees = {}) =>
  checkCron(calls, guarantees).map(({ rule }) => rule)

const CALLS = [1, 2, 3, 4].map((second) => call(second))

test('accepts correct runs, including simultaneous runs of two jobs or in two lanes', () => {
  const due = { fromMs: 500, toMs: 4_500 }
  expect(rules(CALLS, { due, gapMs: 1_000 })).toEqual([])
  const others = CALLS.map((one) => ({ ...one, fencingToken: one.fencingToken + 1 }))
  expect(rules([...CALLS, ...others.map((one) => ({ ...one, job: 'other' }))])).toEqual([])
  expect(rules([...CALLS, ...others.map((one) => ({ ...one, lane: '1' }))])).toEqual([])
})

test.each<[string, CronCall[], CronGuarantees]>([
  ['duplicate tick', [...CALLS, call(4, { node: 'b', fencingToken: 99, startMs: 9_000 })], {}],
  ['duplicate token', [...CALLS, call(5, { fencingToken: 40 })], {}],
  ['concurrent runs', [call(1, { heldUntilMs: 2_100 }), call(2)], {}],
  ['concurrent runs', [call(1, { heldUntilMs: 9_000 }), call(5)], {}],
  ['tokens out of order', [call(1), call(2, { fencingToken: 5 })], {}],
  ['gap', [call(1), call(4)], { due: { fromMs: 500, toMs: 4_500 }, gapMs: 2_000 }],
  ['gap', [call(1), call(2)], { due: { fromMs: 500, toMs: 9_000 }, gapMs: 2_000 }],
])('detects: %s', (rule, calls, guarantees) => {
  expect(rules(calls, guarantees)).toEqual([rule])
})

test('a tick may run again as a new attempt, but not twice as the same attempt', () => {
  const again = call(4, { attempt: 2, fencingToken: 99, startMs: 9_000 })
  expect(rules([...CALLS, again], { reruns: true })).toEqual([])
  expect(rules([...CALLS, again])).toEqual(['duplicate tick'])
  const third = { ...again, fencingToken: 100, startMs: 10_000, heldUntilMs: 10_500 }
  expect(rules([...CALLS, again, third], { reruns: true })).toEqual(['duplicate tick'])
})

test('a run that was lost before it started does not overlap with others', () => {
  expect(rules([call(1, { startMs: 2_100, heldUntilMs: 0 }), call(2)])).toEqual([])
})

test('accepts overlapping runs if they are allowed', () => {
  expect(rules([call(1, { heldUntilMs: 2_100 }), call(2)], { overlaps: true })).toEqual([])
})

test.each([
  ['moved away and back', 5_000, 3, []],
  ['put again with the same time', 1_000, 3, ['duplicate tick']],
  ['moved back by a put that is applied twice', 5_000, 1, ['duplicate tick']],
])('checks the second run of a job that is %s', (_, secondRunAtMs, lastPutMs, expected) => {
  const puts = [
    { job: 'beat', revision: 5, putMs: 1, runAtMs: 1_000 },
    { job: 'beat', revision: 20, putMs: 2, runAtMs: secondRunAtMs },
    { job: 'beat', revision: 30, putMs: lastPutMs, runAtMs: 1_000 },
  ]
  const calls = [call(1), call(1, { fencingToken: 40, startMs: 9_000 })]
  expect(rules(calls, { requestOf: (one) => findMoveMs(one, puts) })).toEqual(expected)
})
