/** The counts of recent log writes follow a disk that becomes slow, and one that recovers. */

import { expect, test } from '@jest/globals'
import { VirtualClock } from '../../../test/support/clock/virtual-clock.js'
import { DURATION_BOUNDS, Histogram } from '../../metrics/histogram.js'
import { RecentSyncs } from './recent-syncs.js'

test('counts only the writes of the last five minutes', () => {
  const [clock, durations] = [new VirtualClock(), new Histogram(DURATION_BOUNDS)]
  const recent = new RecentSyncs(clock, durations)
  const read = () => recent.collect().map(({ values }) => values[0]!.value)
  for (let i = 0; i < 1_000; i++) durations.observe(0.064)
  expect(read()).toEqual([1_000, 0])
  clock.advance(3_600_000)
  for (const seconds of [0.001, 0.065, 60]) durations.observe(seconds)
  clock.advance(240_000)
  expect(read()).toEqual([3, 2])
  clock.advance(60_000)
  expect(read()).toEqual([0, 0])
  recent.stop()
})
