/** The map between revisions and time stays accurate and bounded. */

import { expect, test } from '@jest/globals'
import { RevisionMap, SPANS_MAX } from './revision-map.js'

test('after hours of writes, the map is bounded and each time is within 1% of its age', () => {
  const map = new RevisionMap()
  const last = 30_000
  for (let revision = 1; revision <= last; revision++) map.add(revision, revision, revision * 1_000)
  expect(map.takeChanges(true)!.spans.length).toBeLessThanOrEqual(SPANS_MAX)
  for (const revision of [1, 77, 15_000, 29_000, last]) {
    const errorMax = (last - revision) / 100
    expect(Math.abs(map.timeOf(revision)! / 1_000 - revision)).toBeLessThanOrEqual(errorMax)
    expect(map.revisionAt(map.timeOf(revision)!, last)).toBe(revision)
  }
})

test('a pause in the writes belongs to the revision before it, and a gap to none', () => {
  const map = new RevisionMap()
  map.add(2, 2, 10_000)
  map.add(3, 3, 50_000)
  map.add(9, 9, 90_000)
  const at = (timeMs: number) => map.revisionAt(timeMs, 9)
  expect([9_999, 49_999, 70_000, 99_000].map(at)).toEqual([undefined, 2, undefined, 9])
  expect([1, 3, 4, 10].map((each) => map.timeOf(each))).toEqual([
    undefined,
    50_000,
    undefined,
    undefined,
  ])
})

test('when the clock is set back, the samples that now lie in the future become unknown', () => {
  const map = new RevisionMap()
  map.add(2, 2, 10_000)
  map.add(3, 3, 9_000_000)
  map.add(4, 4, 20_000)
  expect([2, 3, 4].map((each) => map.timeOf(each))).toEqual([10_000, undefined, 20_000])
})

test('a stored claim of 0.6 that nothing was written while the member was down is dropped', () => {
  const span = (first: number, last: number, ms: number) => ({ first, last, fromMs: ms, toMs: ms })
  const map = new RevisionMap([span(2, 2, 10_000), span(3, 2, 50_000), span(9, 8, 50_100)])
  expect([30_000, 60_000].map((timeMs) => map.revisionAt(timeMs, 8))).toEqual([undefined, 8])
})
