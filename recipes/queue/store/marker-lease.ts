/**
 * The lease for the markers that make enqueues idempotent.
 *
 * An enqueue puts a marker under `seen/` on this lease, on the condition that there is none. A
 * request that is retried or delayed is therefore applied at most once: as long as the marker
 * exists, the condition fails, and once the lease has expired, the server rejects any put on it.
 *
 * The enqueues of a client within `dedupSeconds` share a lease, which lives twice as long. It is
 * neither renewed nor revoked, and the server deletes the markers when it expires.
 *
 * Sharing saves a grant for each enqueue, but keeps a marker up to twice as long as needed.
 */

import type { Keyspace } from '../../../client/index.js'
import { LeasePool } from '../../../client/internal.js'
import { getQueueLeaseGroup } from '../../core/session/lease-groups.js'
import type { KeepOptions } from './keep.js'
import type { QueueKeys } from './keys.js'

/** Returns the leases for all queues of a client with the same lease group and `dedupSeconds`. */
export function getMarkerLeases(client: Keyspace, name: string, dedupSeconds: number): LeasePool {
  const keepMs = dedupSeconds * 1_000
  const group = getQueueLeaseGroup(client, name)
  return LeasePool.shared(client, group, { keepMs, openMs: keepMs, keysMax: 10_000 })
}

/** The queue that items go to, and the leases for its markers. */
export interface InsertTarget {
  readonly client: Keyspace
  readonly keys: QueueKeys
  readonly markers: LeasePool
  readonly keep?: KeepOptions | undefined
}
