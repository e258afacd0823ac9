/** The plans of `--workload shards`: 1 to 50 instances that share a set. */

import { forkRandom } from '../../support/fork-random.js'
import type { Plan } from '../plans/plan.js'
import { drawCalmPlan } from '../stalls/stall-plan.js'

/** Draws the plan for a seed. */
export function drawShardPlan(seed: number): Plan {
  const random = forkRandom(seed, 'shard plan')
  const instances = random.between(1, random.chance(0.1) ? 50 : random.pick([3, 8]))
  return {
    ...drawCalmPlan(seed, random.pick([1, 1, 1, 1, 3]), random.between(40_000, 60_000)),
    shards: {
      instances,
      size: random.between(0, random.pick([instances, 4 * instances, 4 * instances, 110])),
      stopMsMax: random.pick([0, 1_000, 1_000, 9_000]),
      stormShare: random.pick([0, 0.3, 0.7]),
    },
  }
}
