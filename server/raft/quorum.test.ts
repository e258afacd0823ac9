/** Majorities, compared with simple implementations. */

import { describe, expect, test } from '@jest/globals'
import fc from '../../test/support/fast-check.js'
import { majorityIndex, majorityOf, majorityVote, type VoteResult } from './quorum.js'

/** Tries every value and counts the voters that have reached it. */
function slowIndex(reached: readonly number[]): number {
  let best = 0
  for (const candidate of reached) {
    const count = reached.filter((value) => value >= candidate).length
    if (count * 2 > reached.length && candidate > best) best = candidate
  }
  return best
}

/** Tries all possible values of missing votes. */
function slowVote(votes: readonly (boolean | undefined)[]): VoteResult {
  const missing = votes.filter((vote) => vote === undefined).length
  const outcomes = new Set<boolean>()
  for (let choice = 0; choice < 2 ** missing; choice++) {
    let bit = 0
    const cast = votes.map((vote) => vote ?? ((choice >> bit++) & 1) === 1)
    outcomes.add(cast.filter(Boolean).length * 2 > cast.length)
  }
  if (outcomes.size === 2) return 'pending'
  return outcomes.has(true) ? 'won' : 'lost'
}

const indexes = fc.array(fc.nat(12), { maxLength: 9 })
const votes = fc.array(fc.constantFrom(true, false, undefined), { maxLength: 5 })
const runs = { numRuns: 5_000 }

describe('majority', () => {
  test('is more than half', () => {
    expect([1, 2, 3, 4, 5, 6, 7].map(majorityOf)).toEqual([1, 2, 2, 3, 3, 4, 4])
  })

  test('does not exist without voters', () => {
    expect(majorityIndex([])).toBe(0)
    expect(majorityVote([])).toBe('lost')
  })

  test('determines the same index as a slow implementation', async () => {
    await fc.assert(
      fc.property(indexes, (reached) => {
        expect(majorityIndex([...reached])).toBe(slowIndex(reached))
      }),
      runs,
    )
  })

  test('decides a vote in the same way as a slow implementation', async () => {
    await fc.assert(
      fc.property(votes, (cast) => {
        expect(majorityVote(cast)).toBe(slowVote(cast))
      }),
      runs,
    )
  })
})
