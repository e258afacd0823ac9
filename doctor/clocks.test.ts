/** The comparison of clocks allows for the time that responses take. */

import { expect, test } from '@jest/globals'
import { checkClocks } from './clocks.js'
import { Metrics } from './endpoint-reading.js'
import type { SurveyedMember } from './survey.js'

/** Each member is asked at the time 0, and given as what its clock showed and how long it took. */
function check(...responses: (readonly [clockMs: number, tookMs: number])[]): string[] {
  const members = responses.map(([clockMs, tookMs], i) => {
    const sample = { name: 'conclave_clock_seconds', labels: {}, value: clockMs / 1_000 }
    return { name: `m${i + 1}`, metrics: new Metrics([sample], 0, tookMs) } as SurveyedMember
  })
  return [...checkClocks({ members })].map((one) => ('subject' in one ? one.subject : one.reason))
}

test('a slow response is no wrong clock, and no proof of a right one', () => {
  expect(check([5, 10], [5, 10], [3_900, 4_000])).toEqual([
    'm3: the responses took too long to compare clocks.',
  ])
  expect(check([5, 10], [5, 10], [5_100, 4_000])).toEqual(['m3'])
})

test('of two members that differ, the one that agrees with this machine counts as right', () => {
  expect(check([-9_000, 10], [5, 10])).toEqual(['m1'])
  expect(check([5, 10], [9_000, 10])).toEqual(['m2'])
})
