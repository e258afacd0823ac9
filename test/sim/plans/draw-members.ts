/** Draws the options and limits of the members. */

import { DEFAULT_TUNING, type Tuning } from '../../../server/config/tuning.js'
import type { SeededRandom } from '../../support/random.js'
import { logInteger } from './draw-shapes.js'
import type { LinksPlan, MemberPlan } from './plan.js'

/** Bounds for a backend quota that is soon exceeded. */
const SMALL_QUOTA_BYTES_MIN = 128 * 1024
const SMALL_QUOTA_BYTES_MAX = 1024 * 1024

/** Draws options that work with these links: an election timeout lasts many round trips. */
export function drawMemberOptions(random: SeededRandom, links: LinksPlan): MemberPlan {
  const slowMs = links.farShare > 0 ? links.far.meanMs : links.near.meanMs
  const [heartbeatIntervalMs, electionTimeoutMs] =
    slowMs > 10
      ? random.pick([
          [100, 1000],
          [100, 1500],
          [250, 2000],
        ] as const)
      : random.pick([
          [20, 200],
          [50, 300],
          [50, 500],
          [100, 1000],
          [100, 1000],
        ] as const)
  return {
    heartbeatIntervalMs,
    electionTimeoutMs,
    preVote: random.chance(0.75),
    snapshotCount: random.chance(0.75) ? logInteger(random, 5, 200) : 10_000,
    snapshotCatchupEntries: random.chance(0.8) ? random.between(0, 50) : 5_000,
    quotaBackendBytes: random.chance(0.1)
      ? logInteger(random, SMALL_QUOTA_BYTES_MIN, SMALL_QUOTA_BYTES_MAX)
      : 0,
    watchProgressNotifyIntervalMs: random.pick([1_000, 5_000, 600_000]),
    autoCompactionRetention: random.pick(['0', '0', '0', '2s', '20s']),
  }
}

/**
 * Smallest and largest value for each field. Most are far below the default, so that rare branches
 * run often.
 */
const SMALL_TUNING_RANGES: Readonly<Record<keyof Tuning, readonly [number, number]>> = {
  appendBytesMax: [1, 4_000],
  inflightMessagesMax: [1, 8],
  inflightBytesMax: [500, 20_000],
  uncommittedBytesMax: [1_000, 20_000],
  applyBytesMax: [1, 2_000],
  applySliceMs: [1, 5],
  backendCommitWritesMax: [1, 50],
  backendUncommittedBytesMax: [1_000, 50_000],
  peerBatchBytes: [1, 4_000],
  peerQueueBytesMax: [10_000, 100_000],
  walSegmentBytes: [2_000, 100_000],
  walReserveBytes: [1, 20_000],
  sliceRecords: [1, 50],
  watchSliceEvents: [1, 20],
  watchQueueResponses: [1, 8],
  leaseRevokesMax: [1, 5],
  leaseCheckpointIntervalMs: [1_000, 10_000],
  parkedBytesMax: [1_000, 20_000],
  logBytesMax: [2_000, 100_000],
  pipelineCallsMax: [1, 50],
  pipelineBytesMax: [1, 5_000],
  pipelineResponseBytes: [1, 2_000],
  pipelineUnsentBytes: [1, 5_000],
  historyKeptMs: [1_000, 60_000],
}

/**
 * Minimum flow control window on links with long round trips. With less, a follower cannot keep up
 * with the writes. It then gets only snapshots, and never sees the results of its own proposals.
 */
const FAR_WINDOW: Partial<Tuning> = {
  appendBytesMax: 1_000,
  inflightMessagesMax: 4,
  inflightBytesMax: 4_000,
}

/**
 * Draws the limits: the defaults in half of the runs, and very small values for some or all fields
 * in the others.
 */
export function drawTuning(random: SeededRandom, links: LinksPlan): Partial<Tuning> {
  if (random.chance(0.5)) return {}
  const share = random.pick([0.2, 0.5, 1])
  const tuning: Partial<Record<keyof Tuning, number>> = {}
  for (const field of Object.keys(DEFAULT_TUNING) as (keyof Tuning)[]) {
    const [from, to] = SMALL_TUNING_RANGES[field]
    const least = links.farShare > 0 ? (FAR_WINDOW[field] ?? 0) : 0
    const value = Math.max(least, logInteger(random, from, to))
    if (random.chance(share)) tuning[field] = value
  }
  return tuning
}
