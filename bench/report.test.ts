/** The statistics in the benchmarks' reports. */

import { expect, test } from '@jest/globals'
import { median } from './report.js'

test('the median of an even number of rounds does not favour the better one', () => {
  expect([[], [7], [2, 1], [30, 4, 5], [10, 1, 4, 2]].map(median)).toEqual([NaN, 7, 1.5, 5, 3])
})
