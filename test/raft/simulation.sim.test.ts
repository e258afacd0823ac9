/**
 * Runs many seeds of the Raft simulation.
 *
 * `RAFT_SEEDS=5000` runs 5,000 seeds, `RAFT_SEED=123` runs only seed 123, and `RAFT_FIRST=40000`
 * starts with seed 40,000.
 */

import { describe, expect, test } from '@jest/globals'
import { runRaftSimulation } from './raft-simulation.js'

const only = process.env['RAFT_SEED']
const count = Number(process.env['RAFT_SEEDS'] ?? 200)
const first = Number(only ?? process.env['RAFT_FIRST'] ?? 1)
const last = only === undefined ? first + count - 1 : first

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
