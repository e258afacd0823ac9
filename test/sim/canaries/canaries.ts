/** All canaries. `npm run sim -- --canary all` checks that the simulation finds each of them. */

import { AUTH_CANARIES } from './auth-canaries.js'
import type { Canary } from './canary.js'
import { CLIENT_CANARIES } from './client-canaries.js'
import { DISCOVERY_CANARIES } from './discovery-canaries.js'
import { LEASE_CANARIES } from './lease-canaries.js'
import { PIPELINE_CANARIES } from './pipeline-canaries.js'
import { QUEUE_CANARIES } from './queue-canaries.js'
import { RAFT_CANARIES } from './raft-canaries.js'
import { READ_CANARIES } from './read-canaries.js'
import { SHARD_CANARIES } from './shard-canaries.js'
import { STALL_CANARIES } from './stall-canaries.js'
import { STATE_CANARIES } from './state-canaries.js'
import { STORAGE_CANARIES } from './storage-canaries.js'
import { WATCH_CANARIES } from './watch-canaries.js'

/** Ordered by component. */
export const CANARIES: readonly Canary[] = [
  ...RAFT_CANARIES,
  ...READ_CANARIES,
  ...STORAGE_CANARIES,
  ...STATE_CANARIES,
  ...LEASE_CANARIES,
  ...WATCH_CANARIES,
  ...CLIENT_CANARIES,
  ...PIPELINE_CANARIES,
  ...AUTH_CANARIES,
  ...QUEUE_CANARIES,
  ...STALL_CANARIES,
  ...DISCOVERY_CANARIES,
  ...SHARD_CANARIES,
]

/** @throws {Error} if no canary has this name. */
export function getCanary(name: string): Canary {
  const found = CANARIES.find((canary) => canary.name === name)
  if (found === undefined) throw new Error(`No canary is named ${name}`)
  return found
}
