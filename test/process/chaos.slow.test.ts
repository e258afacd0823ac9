/** A short round of `npm run chaos`, with TLS between the members. */

import { expect, test } from '@jest/globals'
import { runChaosRound } from './chaos/chaos-round.js'

const SEED = 7
const SECONDS = 20

test('histories stay correct while processes and links fail', async () => {
  const report = await runChaosRound({
    seed: SEED,
    seconds: SECONDS,
    stepsPerSecond: 40,
    peerTls: true,
  })
  expect(report.violations).toEqual([])
  expect(report.outcomes['ok']).toBeGreaterThan(0)
  expect(Object.keys(report.faults).length).toBeGreaterThan(2)
}, 300_000)
