/**
 * The cache of failed search positions distinguishes positions with equal hashes, recognizes
 * positions that must fail because a similar one failed, and has a size limit.
 */

import { expect, test } from '@jest/globals'
import { PlacedCalls, type Position, SeenCache } from './seen-cache.js'

function cache(wordsMax?: number): SeenCache<string> {
  return new SeenCache((a, b) => a.join() === b.join(), wordsMax)
}

function placed(...calls: number[]): PlacedCalls {
  const set = new PlacedCalls(100)
  for (const call of calls) set.add(call)
  return set
}

function position(more: Partial<Position<string>>): Position<string> {
  return { ending: placed(), endless: placed(), states: ['a'], statesHash: 7, ...more }
}

test('finds the same calls with the same states, in whatever order the calls were placed', () => {
  const seen = cache()
  expect(seen.add(position({ ending: placed(1, 40, 99) }))).toBe(true)
  expect(seen.add(position({ ending: placed(99, 1, 40) }))).toBe(false)
  const less = placed(1, 40, 99)
  less.delete(40)
  expect(seen.add(position({ ending: less }))).toBe(true)
  less.add(40)
  expect(seen.add(position({ ending: less }))).toBe(false)
})

test('distinguishes states and calls that have the same hash', () => {
  const seen = cache()
  expect(seen.add(position({ ending: placed(1) }))).toBe(true)
  expect(seen.add(position({ ending: placed(1), states: ['b'] }))).toBe(true)
  const collision = placed(1)
  collision.words[1] = 5
  expect(seen.add(position({ ending: collision }))).toBe(true)
  expect(seen.add(position({ ending: placed(1), states: ['b'] }))).toBe(false)
})

test('finds a position that has additional optional calls, but not one that has fewer or different ones', () => {
  const seen = cache()
  expect(seen.add(position({ endless: placed(3, 50) }))).toBe(true)
  expect(seen.add(position({ endless: placed(3, 50, 70) }))).toBe(false)
  expect(seen.add(position({ endless: placed(3, 70) }))).toBe(true)
  expect(seen.add(position({ endless: placed(50) }))).toBe(true)
  expect(seen.add(position({ endless: placed(50), ending: placed(1) }))).toBe(true)
})

test('is cleared when it is full', () => {
  const words = 2 * placed().words.length
  const seen = cache(2 * words)
  for (const call of [1, 2, 3, 1]) expect(seen.add(position({ ending: placed(call) }))).toBe(true)
  expect(seen.add(position({ ending: placed(3) }))).toBe(false)
})
