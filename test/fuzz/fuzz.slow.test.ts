/**
 * A short run of every fuzz target: the corpus and some random cases.
 */

import { afterAll, expect, test } from '@jest/globals'
import { byDepth, FIRST_SEED } from '../support/depth.js'
import { fuzz } from './fuzz.js'
import { targets } from './targets.js'

/** Number of random cases for each target in a full run, which take about three seconds on a slow machine. */
const CASES: Readonly<Record<string, number>> = {
  codec: 10_000,
  wal: 2000,
  snapshot: 3000,
  backup: 500,
  cli: 10_000,
  hpack: 5000,
  json: 5000,
  connection: 5000,
  http2: 1000,
  peer: 60,
  certificate: 5000,
}

afterAll(async () => {
  for (const target of targets) await target.close?.()
})

test.each(targets.map((target) => [target.name, target.about, target] as const))(
  '%s: %s',
  async (name, _about, target) => {
    const limit = { cases: (CASES[name] ?? 100) / byDepth(10, 1) }
    const { cases, failure } = await fuzz(target, FIRST_SEED, limit)
    const reported = failure && [
      failure.origin,
      failure.error.message,
      JSON.stringify(failure.input),
    ]
    expect(reported).toBeUndefined()
    expect(cases).toBeGreaterThan(0)
  },
  120_000,
)
