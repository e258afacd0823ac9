/**
 * Exactly-once writes on real processes: clients append markers to their lists without reading
 * them, while members are killed, paused, cut off and slowed down.
 */

import { expect, test } from '@jest/globals'
import { byDepth, FIRST_SEED, sampleCases } from '../support/depth.js'
import { runMarkerRound } from './exactly-once/run-marker-round.js'

/** The seed of the full run draws several kinds of faults. */
const SEED = byDepth(FIRST_SEED, 13)

const ROUNDS = [
  ['with the pipeline, every acknowledged write is applied once and in order', 'require', 20],
  ['without the pipeline, only writes with an unknown outcome may be missing', 'off', 10],
] as const

test.each(sampleCases(ROUNDS, 1))(
  '%s',
  async (_guarantee, pipeline, seconds) => {
    const report = await runMarkerRound({ seed: SEED, seconds: byDepth(8, seconds), pipeline })
    expect(report.violations).toEqual([])
    expect(report.duplicates).toBe(0)
    expect(report.outcomes['acknowledged']).toBeGreaterThan(100)
    expect(Object.keys(report.faults).length).toBeGreaterThan(byDepth(0, 2))
  },
  300_000,
)
