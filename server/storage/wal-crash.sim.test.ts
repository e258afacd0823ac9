/**
 * The log keeps everything it has acknowledged, despite crashes and disk errors. A log with a
 * flipped bit may be rejected, or lose its last append.
 */

import { describe, expect, test } from '@jest/globals'
import { FIRST_SEED, listSeeds } from '../../test/support/depth.js'
import { type CorruptionOutcome, corruptWal } from '../../test/support/disk/corrupt-wal.js'
import {
  simulateWalCrashes,
  type WalCrashOptions,
} from '../../test/support/disk/simulate-wal-crashes.js'

/** Number of simulated logs. Each is opened by six processes in turn, most of which crash. */
const SEEDS = listSeeds(200, 1_000).length
const TIMEOUT_MS = 1_200_000 + SEEDS * 60

/** Runs one simulation per seed until one finds a violation, and returns its description. */
async function findViolation(
  count: number,
  options: WalCrashOptions = {},
): Promise<string | undefined> {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + count; seed++) {
    const violation = await simulateWalCrashes(seed, options)
    if (violation !== undefined) return violation
  }
  return undefined
}

/** Damages one log per seed, and counts the outcomes. */
async function corruptMany(
  count: number,
  closeFirst: boolean,
): Promise<Map<CorruptionOutcome, number>> {
  const outcomes = new Map<CorruptionOutcome, number>()
  for (let seed = FIRST_SEED; seed < FIRST_SEED + count; seed++) {
    const outcome = await corruptWal(seed, closeFirst)
    outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1)
  }
  return outcomes
}

describe('a log after a crash, a kill or a disk error during any disk call', () => {
  test(
    'opens with everything that was acknowledged',
    async () => {
      expect(await findViolation(SEEDS)).toBeUndefined()
    },
    TIMEOUT_MS,
  )

  test(
    'tolerates frequent errors, short reads and full disks',
    async () => {
      const rates = { EIO: 0.05, ENOSPC: 0.02, short: 0.8 }
      expect(await findViolation(SEEDS / 4, { rates, lives: 10 })).toBeUndefined()
    },
    TIMEOUT_MS,
  )
})

describe('the simulation', () => {
  const rates = { lie: 1, EIO: 0, ENOSPC: 0 }

  test('detects a log that does not sync its directory', async () => {
    expect(await findViolation(100, { rates, lieOnly: 'syncDirectory' })).toBeDefined()
  })

  test('detects a log that acknowledges appends before it syncs them', async () => {
    expect(await findViolation(100, { rates, lieOnly: 'sync' })).toBeDefined()
  })
})

describe('a log with a flipped bit', () => {
  // corruptWal throws if a log returns anything else. The minimum counts show that the log notices
  // most flipped bits.
  test('is rejected, or loses at most the last append', async () => {
    const outcomes = await corruptMany(500, false)
    expect(outcomes.get('rejected')).toBeGreaterThan(250)
  })

  test('is rejected or complete if it was closed before it was damaged', async () => {
    const outcomes = await corruptMany(500, true)
    expect(outcomes.get('rejected')).toBeGreaterThan(400)
  })
})
