/** The values of `--workload`. */

import { drawDiscoveryPlan } from '../discovery/discovery-plan.js'
import { drawQueuePlan } from '../queues/queue-plan.js'
import { drawShardPlan } from '../shards/shard-plan.js'
import { drawStallPlan } from '../stalls/stall-plan.js'

/** For each workload, the function that draws its plan from a seed. */
export const WORKLOAD_PLANS = {
  queue: drawQueuePlan,
  stalls: drawStallPlan,
  discovery: drawDiscoveryPlan,
  shards: drawShardPlan,
}

/** A value of `--workload`. */
export type WorkloadName = keyof typeof WORKLOAD_PLANS
