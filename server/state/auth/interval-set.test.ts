/** Tests interval sets. */

import { expect, test } from '@jest/globals'
import type { Interval } from '../../mvcc/interval.js'
import { IntervalSet } from './interval-set.js'

const interval = (from: string, to?: string): Interval => ({ from, to })

test('intervals that overlap or touch are merged', () => {
  const set = new IntervalSet([
    interval('m', 'p'),
    interval('a', 'c'),
    interval('b', 'e'),
    interval('e', 'g'),
    interval('x'),
    interval('y', 'z'),
  ])
  for (const inside of [interval('a', 'g'), interval('b', 'f'), interval('m', 'p'), interval('z')])
    expect([inside, set.covers(inside)]).toEqual([inside, true])
  for (const outside of [interval('a', 'h'), interval('g', 'h'), interval('f', 'n'), interval('m')])
    expect([outside, set.covers(outside)]).toEqual([outside, false])
})

test('an interval without keys needs an interval around it', () => {
  const set = new IntervalSet([interval('b', 'd'), interval('x')])
  expect(set.covers(interval('c', 'c'))).toBe(true)
  expect(set.covers(interval('b', 'b'))).toBe(false)
  expect(set.covers(interval('z', 'a'))).toBe(false)
  expect(new IntervalSet([]).covers(interval('a', 'a'))).toBe(false)
})
