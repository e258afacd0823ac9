/**
 * The plan for the workloads: their settings in one run, as plain JSON.
 *
 * Each client repeatedly waits for a random time, draws a workload by weight, and starts one step
 * of it without waiting for the previous one. Most plans set some weights to 0, so that the other
 * workloads conflict more often.
 */

import type { SeededRandom } from '../random.js'
import { WORKLOAD_NAMES, WORKLOADS, type WorkloadName } from './table.js'
import type { WorkSettings } from './work-settings.js'

/** The workloads of a run. */
export interface WorkPlan extends WorkSettings {
  /** Relative frequency of each workload. */
  readonly weights: Readonly<Record<WorkloadName, number>>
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
