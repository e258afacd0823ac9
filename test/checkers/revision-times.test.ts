/** The checker of revision times accepts gaps, and finds wrong answers in both directions. */

import { expect, test } from '@jest/globals'
import { RevisionMap } from '../../server/member/times/revision-map.js'
import { RevisionTimesChecker } from './revision-times.js'

/** Checks a map with these revisions and times. Revision `n` was written after `10 n` seconds. */
function check(...samples: [revision: number, seconds: number][]): string | undefined {
  let revision = 2
  const clock = { wall: () => revision * 10_000 }
  const checker = new RevisionTimesChecker(() => [{ name: 'm1', clock }])
  for (; revision <= 5; revision++) checker.onApplied(revision)
  const map = new RevisionMap()
  for (const [last, seconds] of samples) map.add(last, last, seconds * 1_000)
  return checker.check([{ name: 'm1', map }], 1_000)?.message
}

test('accepts a member that is slightly late, or does not know', () => {
  expect(check([2, 21], [5, 53])).toBeUndefined()
})

test('finds a revision that was dated when the member caught up', () => {
  expect(check([2, 20], [3, 45])).toBe('m1 is off by 15000 ms for revision 3')
})

test('finds a member that names an old revision for a time that it missed', () => {
  const map = Object.assign(new RevisionMap(), { revisionAt: () => 2 })
  let nowMs = 0
  const checker = new RevisionTimesChecker(() => [{ name: 'm1', clock: { wall: () => nowMs } }])
  for (const revision of [2, 3, 4]) {
    nowMs += 10_000
    checker.onApplied(revision)
  }
  expect(checker.check([{ name: 'm1', map }], 1_000)?.message).toContain('names revision 2')
})
