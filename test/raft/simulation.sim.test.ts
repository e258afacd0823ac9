/** Runs many seeds of the Raft simulation. */

import { describe, expect, test } from '@jest/globals'
import { listSeeds } from '../support/depth.js'
import { runRaftSimulation } from './raft-simulation.js'

const SEEDS = listSeeds(40, 200)
const [first, last] = [SEEDS[0]!, SEEDS.at(-1)!]

/** Time limit per seed on a slow machine, in milliseconds. */
const SEED_MS_MAX = 2_000

describe('a Raft group under faults', () => {
  test(
    `keeps all invariants and recovers (seeds ${first} to ${last})`,
    () => {
      let chosen = 0
      let answers = 0
      for (let seed = first; seed <= last; seed++) {
        const result = runRaftSimulation(seed)
        chosen += result.chosen
        answers += result.answers
      }
      expect(chosen).toBeGreaterThan(last - first)
      expect(answers).toBeGreaterThan(last - first)
    },
    Math.max(60_000, (last - first + 1) * SEED_MS_MAX),
  )

  test('is deterministic', () => {
    for (let seed = first; seed < first + 5; seed++)
      expect(runRaftSimulation(seed)).toEqual(runRaftSimulation(seed))
  })
})
