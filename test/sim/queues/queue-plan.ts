/** The plans of `--workload queue`: short runs of services that share one queue. */

import type { QueueLimits } from '../../../recipes/index.js'
import { forkRandom } from '../../support/fork-random.js'
import type { SeededRandom } from '../../support/random.js'
import { NO_WORK } from '../../support/workloads/table.js'
import { drawPlan, withRoomForValues } from '../plans/draw-plan.js'
import type { Plan } from '../plans/plan.js'

/** Size of a transaction that enqueues, offers or claims a few items. */
const TRANSACTION_BYTES = 4_000
/** The run is shorter than others, and so are its faults. */
const FAULT_LENGTH_SHARE = 0.25

/** Draws the plan for a seed. Its cluster and kinds of faults are those of the ordinary plan. */
export function drawQueuePlan(seed: number): Plan {
  const {
    resets: _resets,
    runaway: _runaway,
    auth: _auth,
    hangUps: _hangUps,
    ...plan
  } = drawPlan(seed)
  const random = forkRandom(seed, 'queue plan')
  const faults = Object.entries(plan.faults).map(([kind, one]) => [
    kind,
    one && { ...one, forMs: one.forMs * FAULT_LENGTH_SHARE },
  ])
  return {
    ...plan,
    members: Math.min(plan.members, random.pick([1, 3, 3, 3, 3, 5])),
    safetyMs: random.between(9_000, 13_000),
    member: {
      ...plan.member,
      // Frequent heartbeats and snapshots, and small limits, would take most of the CPU time.
      ...(plan.member.heartbeatIntervalMs < 100 && {
        heartbeatIntervalMs: 100,
        electionTimeoutMs: 500,
      }),
      snapshotCount: Math.max(100, plan.member.snapshotCount),
      // No operator deletes items, so a full store would stay full.
      quotaBackendBytes: 0,
    },
    tuning: random.chance(0.2) ? withRoomForValues(plan.tuning, TRANSACTION_BYTES) : {},
    faults: Object.fromEntries(faults),
    beyondPromise: null,
    // One more client compacts the history that the services watch. Registers tell it the revision.
    work: {
      ...plan.work,
      ...{
        clients: 1,
        stepsPerSecond: 2,
        valueBytes: 0,
        leaseTtlSecondsMin: 2,
        leaseTtlSecondsMax: 4,
      },
      weights: { ...NO_WORK, registers: 1, compaction: 1 },
    },
    queue: {
      services: random.pick([2, 3, 3, 4, 4]),
      callsPerSecond: random.pick([2, 3, 4]),
      workMsMax: random.pick([0, 20, 200, 800]),
      failureShare: random.pick([0.05, 0.2, 0.5]),
      groups: random.pick([1, 3, 10]),
      groupedShare: random.pick([0, 0.5, 0.5, 1]),
      limits: Array.from({ length: random.between(1, 3) }, () => drawLimits(random)),
      faults: {
        everyMs: random.pick([600, 1_000, 1_500]),
        forMs: random.pick([700, 1_500, 2_500]),
        rate: 1,
      },
      keptCount: random.pick([0, 0, 2, 8]),
      pageKeys: random.pick([0, 2, 2, 4]),
    },
  }
}

function drawLimits(random: SeededRandom): QueueLimits {
  const [limit, intervalMs] = random.pick([
    [1, 100],
    [4, 400],
    [10, 1_000],
    [25, 2_500],
  ] as const)
  return {
    ...(random.chance(0.35) && { concurrency: random.between(1, 5) }),
    ...(random.chance(0.3) && { groupConcurrency: random.pick([2, 3, 10]) }),
    ...(random.chance(0.35) && { rate: { limit, intervalMs } }),
  }
}
