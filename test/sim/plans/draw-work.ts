/** Draws workloads that fit the options of the members. */

import type { SeededRandom } from '../../support/random.js'
import { drawWork, type WorkPlan } from '../../support/workloads/work-plan.js'
import type { LinksPlan, MemberPlan } from './plan.js'

/** Minimum number of messages per write: to a member, to the leader, to a follower, and back. */
const HOPS_PER_WRITE = 6

/**
 * Draws the work plan. If the quota is small, values are large, so that it is exceeded. Timeouts
 * are at least twice as long as a write takes on these links.
 */
export function drawWorkFor(random: SeededRandom, member: MemberPlan, links: LinksPlan): WorkPlan {
  const work = withLongTimeouts(drawWork(random), links)
  const valueBytes = random.pick([500, 2_000, 5_000])
  return member.quotaBackendBytes === 0 ? work : { ...work, valueBytes }
}

function withLongTimeouts(work: WorkPlan, { near, far, farShare }: LinksPlan): WorkPlan {
  const wayMs = farShare > 0 ? Math.max(near.meanMs, far.meanMs) : near.meanMs
  const leastMs = Math.ceil(2 * HOPS_PER_WRITE * wayMs)
  return {
    ...work,
    timeoutMsMin: Math.max(work.timeoutMsMin, leastMs),
    timeoutMsMax: Math.max(work.timeoutMsMax, leastMs),
  }
}
