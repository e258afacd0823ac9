/** The plans of `--workload stalls`: services with slow callbacks, and long but simple faults. */

import { WORK_KINDS } from '../../checkers/hand-over-record.js'
import { forkRandom } from '../../support/fork-random.js'
import { NO_WORK } from '../../support/workloads/table.js'
import { drawBasePlan } from '../plans/draw-plan.js'
import { FAULT_KINDS, type Faults } from '../plans/fault-kinds.js'
import type { Plan } from '../plans/plan.js'

/** Draws a plan with none of the ordinary faults, which would excuse any result of a workload. */
export function drawCalmPlan(seed: number, members: number, safetyMs: number): Plan {
  const { member, links, disks, work } = drawBasePlan(seed)
  return {
    seed,
    members,
    safetyMs,
    member: {
      ...member,
      // Frequent heartbeats and snapshots would take most of the CPU time.
      ...{ heartbeatIntervalMs: 200, electionTimeoutMs: 1_000, snapshotCount: 10_000 },
      ...{ preVote: true, quotaBackendBytes: 0 },
    },
    tuning: {},
    links: { ...links, farShare: 0 },
    disks,
    clockDriftMax: 0,
    stutter: null,
    faults: Object.fromEntries(FAULT_KINDS.map((kind) => [kind, null])) as Faults,
    beyondPromise: null,
    work: {
      ...work,
      clients: 1,
      stepsPerSecond: 0.1,
      valueBytes: 0,
      weights: { ...NO_WORK, registers: 1 },
    },
  }
}

/** Draws the plan for a seed. */
export function drawStallPlan(seed: number): Plan {
  const random = forkRandom(seed, 'stall plan')
  const first = random.pick(WORK_KINDS)
  return {
    ...drawCalmPlan(seed, random.pick([1, 1, 1, 3]), random.between(40_000, 55_000)),
    stalls: {
      services: random.pick([2, 2, 3]),
      kinds: WORK_KINDS.filter((kind) => kind === first || random.chance(0.5)),
      workMsMax: random.pick([8_000, 25_000, 50_000]),
      tolerantShare: random.pick([0, 0.5, 1]),
      faults: { everyMs: random.pick([5_000, 10_000, 20_000]), forMs: 12_000, rate: 1 },
      outages: random.chance(0.75)
        ? { everyMs: 20_000, forMs: random.pick([4_000, 12_000, 12_000]), rate: 1 }
        : null,
    },
  }
}
