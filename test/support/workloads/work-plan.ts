/**
 * The plan for the workloads: their settings in one run, as plain JSON.
 *
 * Each client repeatedly waits for a random time, draws a workload by weight, and starts one step
 * of it without waiting for the previous one. Most plans set some weights to 0, so that the other
 * workloads conflict more often.
 */

import type { SeededRandom } from '../random.js'
import { WORKLOAD_NAMES, WORKLOADS, type WorkloadName } from './table.js'

/** The workloads of a run. */
export interface WorkPlan {
  /** Number of client processes. */
  readonly clients: number
  /** Probability that a client uses the pipeline instead of unary requests. */
  readonly pipelineShare: number
  /** TTL of pipeline sessions in seconds. */
  readonly sessionTtlSeconds: number
  /** Mean number of steps that the clients together start per second. */
  readonly stepsPerSecond: number
  /**
   * Maximum number of concurrent steps per client. Watches, leases and locks continue after their
   * step.
   */
  readonly stepsUnderWayMax: number
  /** Number of recorded operations after which no step starts. */
  readonly operationsMax: number
  /** Relative frequency of each workload. */
  readonly weights: Readonly<Record<WorkloadName, number>>
  /** Number of registers; an upper bound for the keys of other workloads. */
  readonly keys: number
  /** Length to which values are padded, in bytes; 0 for short values. */
  readonly valueBytes: number
  /** Bounds for the clients' request timeouts, in milliseconds. */
  readonly timeoutMsMin: number
  readonly timeoutMsMax: number
  /** Maximum pause of slow readers between batches, in milliseconds; 0 for no slow readers. */
  readonly slowReaderMs: number
  /** Minimum time between two compactions in the cluster, in milliseconds. */
  readonly compactionIntervalMs: number
  /** Maximum number of open watchers per client. */
  readonly watchersMax: number
  /** Bounds for the TTL of leases, in seconds. The server may grant a longer one. */
  readonly leaseTtlSecondsMin: number
  readonly leaseTtlSecondsMax: number
  /** Number of mutexes, and also of elections, queues, cron jobs and so on. */
  readonly locks: number
}

/** Draws a plan. Rates vary by up to two orders of magnitude. */
export function drawWork(random: SeededRandom): WorkPlan {
  const timeoutMsMin = random.pick([200, 500, 1_000, 2_000])
  const leaseTtlSecondsMin = random.between(1, 4)
  return {
    clients: random.between(1, 8),
    stepsPerSecond: random.pick([5, 5, 10, 20, 50, 100]),
    stepsUnderWayMax: random.pick([1, 2, 4, 8]),
    operationsMax: 20_000,
    weights: drawWeights(random),
    keys: random.between(2, 12),
    valueBytes: random.chance(0.2) ? random.pick([100, 1_000, 10_000]) : 0,
    timeoutMsMin,
    timeoutMsMax: random.pick([timeoutMsMin, 2 * timeoutMsMin, 5_000]),
    slowReaderMs: random.chance(0.3) ? random.pick([10, 100, 1_000]) : 0,
    compactionIntervalMs: random.pick([200, 1_000, 5_000, 20_000]),
    watchersMax: random.between(1, 6),
    leaseTtlSecondsMin,
    leaseTtlSecondsMax: random.between(leaseTtlSecondsMin, 10),
    locks: random.between(1, 3),
    pipelineShare: random.pick([0, 0.5, 1, 1, 1]),
    sessionTtlSeconds: random.pick([1, 2, 5, 60, 60]),
  }
}

/** Probability of a plan with one dominant workload. */
const FOCUSED = 0.4
const FOCUS_WEIGHT = 60

/** Draws weights. Each workload may be disabled, except the registers. */
function drawWeights(random: SeededRandom): Record<WorkloadName, number> {
  const weights = {} as Record<WorkloadName, number>
  for (const name of WORKLOAD_NAMES) {
    const share = random.chance(0.25) ? 0 : random.pick([0.3, 1, 3])
    weights[name] = WORKLOADS[name].usualWeight * share
  }
  weights.registers ||= 1
  const focus = random.pick(WORKLOAD_NAMES)
  if (random.chance(FOCUSED)) weights[focus] = FOCUS_WEIGHT
  return weights
}
