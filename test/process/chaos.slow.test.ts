/** A short round of `npm run chaos`, with TLS between the members. */

import { expect, test } from '@jest/globals'
import { byDepth, FIRST_SEED } from '../support/depth.js'
import { runChaosRound } from './chaos/chaos-round.js'

/** The seed of the full run draws several kinds of faults. */
const SEED = byDepth(FIRST_SEED, 7)
const SECONDS = byDepth(10, 20)

test('histories stay correct while processes and links fail', async () => {
  const report = await runChaosRound({
    seed: SEED,
    seconds: SECONDS,
    stepsPerSecond: 40,
    peerTls: true,
  })
  expect(report.violations).toEqual([])
  expect(report.outcomes['ok']).toBeGreaterThan(0)
  expect(Object.keys(report.faults).length).toBeGreaterThan(byDepth(0, 2))
}, 300_000)
