/** The plans of `--workload discovery`: callers whose links to instances and to the store fail apart. */

import { forkRandom } from '../../support/fork-random.js'
import type { Plan } from '../plans/plan.js'
import { drawCalmPlan } from '../stalls/stall-plan.js'

/** Draws the plan for a seed. */
export function drawDiscoveryPlan(seed: number): Plan {
  const random = forkRandom(seed, 'discovery plan')
  return {
    ...drawCalmPlan(seed, 1, random.between(60_000, 90_000)),
    discovery: {
      instances: [random.pick([1, 2, 4, 6]), random.pick([1, 3])],
      thresholds: random.pick([[0], [0.5], [0, 0.5], [0.25, 1]]),
      otherProtocolShare: random.pick([0, 0, 0.5]),
      callEveryMs: random.pick([200, 200, 5_000]),
      exitShare: random.pick([0, 0.5, 1]),
      proxyShare: random.pick([0, 0.5, 1]),
      faults: { everyMs: random.pick([4_000, 8_000, 15_000]), forMs: 20_000, rate: 1 },
    },
  }
}
