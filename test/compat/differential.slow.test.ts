/**
 * Sends random sequences to our server and to etcd. No response may differ, except as
 * described in known-differences.ts. For more sequences: `npm run test:differential -- --seeds N
 * --from S`.
 */

import { describe, expect } from '@jest/globals'
import { byDepth, FIRST_SEED, IS_FULL } from '../support/depth.js'
import { testWithTools } from '../support/skip.js'
import { findEtcd } from '../support/tools/find-tool.js'
import { type RunResult, runDifferential } from './differential-run.js'
import { knownDifferences } from './known-differences.js'

/** The seeds of the full run need every rule for a known difference that is not rare. */
const [FROM, SEQUENCES] = byDepth<[number, number]>([FIRST_SEED, 40], [400, 300])
const TIMEOUT_MS = 15 * 60_000

const etcd = findEtcd()

describe('compared with etcd', () => {
  testWithTools(
    { etcd },
    `${SEQUENCES} sequences get the same responses`,
    async () => {
      if (etcd === undefined) throw new Error('no etcd: set ETCD_BIN or put etcd on the PATH')
      const result = await runDifferential({ etcd, from: FROM, seeds: SEQUENCES })
      expect(result.differences.map(({ report }) => report).join('\n\n')).toBe('')
      expect(result.sequences).toBe(SEQUENCES)
      if (IS_FULL) expectFullCoverage(result)
    },
    TIMEOUT_MS,
  )
})

/**
 * Checks that every kind of response occurred and that every rule for a known difference was
 * needed.
 */
function expectFullCoverage({ tally }: RunResult): void {
  const names = [...tally.outcomes.keys()]
  for (const kind of KINDS) expect(names).toContain(`${kind} ok`)
  for (const text of ERRORS) expect(names.join('\n')).toContain(text)
  if (process.env['ETCD_BIN'] !== undefined) return
  const needed = knownDifferences.filter(({ isRare }) => !isRare).map(({ name }) => name)
  expect([...tally.rules.keys()]).toEqual(expect.arrayContaining(needed))
}

const KINDS = [
  'range',
  'put',
  'deleteRange',
  'txn',
  'compaction',
  'leaseGrant',
  'leaseRevoke',
  'leaseTimeToLive',
  'leaseLeases',
  'leaseKeepAlive',
  'watchCreate',
  'watchCancel',
  'watchProgress',
]

const ERRORS = [
  'key is not provided',
  'key not found',
  'value is provided',
  'lease is provided',
  'too many operations',
  'duplicate key',
  'has been compacted',
  'is a future revision',
  'requested lease not found',
  'lease already exists',
  'too large lease TTL',
]
