/** The delays between retries. */

import { expect, test } from '@jest/globals'
import { computeBackoffMs } from './backoff.js'

const BOUNDS = { minMs: 50, maxMs: 2_000 }

test('a delay doubles up to its bound', () => {
  expect([0, 1, 2, 6, 5_000].map((n) => computeBackoffMs(BOUNDS, n))).toEqual([
    50, 100, 200, 2_000, 2_000,
  ])
  expect(computeBackoffMs({ minMs: 0, maxMs: 10 }, 5_000)).toBe(0)
})

test.each([
  ['full', 0, 2_000],
  ['half', 1_000, 2_000],
  ['centered', 1_000, 3_000],
  ['above', 2_000, 2_200],
] as const)('the jitter %s turns 2 s into %d to %d ms', (jitter, leastMs, mostMs) => {
  const delays = [0, 1].map((draw) => computeBackoffMs(BOUNDS, 9, jitter, { next: () => draw }))
  expect(delays).toEqual([leastMs, mostMs])
})
