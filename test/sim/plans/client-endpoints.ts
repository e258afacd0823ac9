/** The endpoints of the workloads' clients. They do not change during a run. */

import type { Plan } from './plan.js'

/** Number of additional endpoints that clients know, for machines that may join later. */
const SPARE_ENDPOINTS = 4

/** Returns the client URLs of the first machines. */
export function listClientEndpoints({ members, faults }: Plan): string[] {
  const hasJoiners = faults.addVoter !== null || faults.addLearner !== null
  const length = members + (hasJoiners ? SPARE_ENDPOINTS : 0)
  return Array.from({ length }, (_, i) => `http://127.0.0.1:${1001 + i}`)
}
