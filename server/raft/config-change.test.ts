/** Configuration changes: a table of single changes, and random sequences. */

import { describe, expect, test } from '@jest/globals'
import { ConfigChange, type ConfState, Kind } from '../../client/wire/generated/raft.js'
import fc from '../../test/support/fast-check.js'
import { changeConfig, createConfState } from './config-change.js'

const { ADD_VOTER, ADD_LEARNER, REMOVE, UPDATE } = Kind

type Step = readonly [Kind, number]

function conf(voters: number[], learners: number[] = []): ConfState {
  return createConfState(voters.map(BigInt), learners.map(BigInt))
}

function apply(current: ConfState, ...steps: Step[]) {
  const change = { steps: steps.map(([kind, member]) => ({ kind, member: BigInt(member) })) }
  return changeConfig(current, ConfigChange.create(change))
}

describe('change', () => {
  test.each<[string, ConfState, Step, ConfState]>([
    ['adds a voter', conf([1]), [ADD_VOTER, 2], conf([1, 2])],
    ['adds a learner', conf([1]), [ADD_LEARNER, 2], conf([1], [2])],
    ['promotes a learner', conf([1], [2]), [ADD_VOTER, 2], conf([1, 2])],
    ['demotes a voter', conf([1, 2]), [ADD_LEARNER, 2], conf([1], [2])],
    ['removes a voter', conf([1, 2]), [REMOVE, 2], conf([1])],
    ['removes a learner', conf([1], [2]), [REMOVE, 2], conf([1])],
    ['ignores an existing voter', conf([1, 2]), [ADD_VOTER, 2], conf([1, 2])],
    ['ignores the removal of an unknown member', conf([1]), [REMOVE, 9], conf([1])],
    ['does not change voters in an update', conf([1], [2]), [UPDATE, 1], conf([1], [2])],
  ])('%s', (_, current, step, expected) => {
    expect(apply(current, step)).toEqual({ ok: true, confState: expected })
  })

  test.each<[string, ConfState, Step[], string]>([
    ['removal of the last voter', conf([1]), [[REMOVE, 1]], 'last voter'],
    ['demotion of the last voter', conf([1]), [[ADD_LEARNER, 1]], 'last voter'],
    ['member 0', conf([1]), [[ADD_VOTER, 0]], 'member 0'],
    ['unknown kind', conf([1]), [[9 as Kind, 2]], 'unknown kind'],
    ['no step', conf([1]), [], '1 step, not 0'],
    [
      'several steps',
      conf([1]),
      [
        [ADD_VOTER, 2],
        [ADD_VOTER, 3],
      ],
      '1 step, not 2',
    ],
  ])('is refused: %s', (_, current, steps, problem) => {
    const result = apply(current, ...steps)
    expect(result).toEqual({ ok: false, problem: expect.stringContaining(problem) })
  })
})

test('the majorities before and after each change overlap', async () => {
  const step = fc.tuple(
    fc.constantFrom(ADD_VOTER, ADD_LEARNER, REMOVE, UPDATE),
    fc.integer({ min: 1, max: 6 }),
  )
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      let current = conf([1, 2, 3])
      for (const each of steps) {
        const before = structuredClone(current)
        const result = apply(current, each)
        expect(current).toEqual(before)
        if (!result.ok) continue
        const { voters, learners } = result.confState
        expect(voters.length).toBeGreaterThan(0)
        expect(learners.filter((id) => voters.includes(id))).toEqual([])
        const union = new Set([...current.voters, ...voters]).size
        expect(2 * union - current.voters.length - voters.length).toBeLessThan(2)
        current = result.confState
      }
    }),
    { numRuns: 400 },
  )
})
