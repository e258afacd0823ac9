/**
 * The lease for the markers of an enqueue, and a lower bound on its revision; see positions.ts.
 *
 * A floor is the latest revision that was seen with the lease. It is therefore never older than the
 * lease, and never comes from a store that has been replaced.
 */

import type { Keyspace, Lease } from '../../../client/index.js'
import { ClientMap } from '../../../client/internal.js'
import { noteResponse } from '../../core/waiting/responses.js'
import type { QueueKeys } from '../store/keys.js'
import type { InsertTarget } from '../store/marker-lease.js'

/** What a transaction needs to enqueue items. */
export interface RevisionFloor {
  readonly lease: Lease
  revision: number
}

const floors = new WeakMap<Lease, Promise<RevisionFloor>>()
const enqueueListeners = new ClientMap<Set<() => void>>()

/** Returns a lease and its floor. Calls resolve in order. @param keyCount new keys on the lease. */
export async function getRevisionFloor(
  { client, keys, markers }: InsertTarget,
  keyCount: number,
): Promise<RevisionFloor> {
  const lease = await markers.get(keyCount)
  for (let shared = floors.get(lease); shared !== undefined; shared = floors.get(lease)) {
    try {
      return await shared
    } catch {
      // That call may be for a queue which this user cannot read.
    }
  }
  const reading = client.kv.getAll({ prefix: keys.one('tail') }, { limit: 1 })
  const floor = reading.then(({ revision }) => ({ lease, revision }))
  floor.catch(() => floors.delete(lease))
  floors.set(lease, floor)
  return await floor
}

/** Notes the response to an enqueue. */
export function noteEnqueue(
  { client, keys }: InsertTarget,
  floor: RevisionFloor,
  revision: number,
): void {
  floor.revision = revision
  for (const listener of enqueueListeners.get(client, keys.name) ?? []) listener()
  noteResponse(client)
}

/** Calls `listener` whenever this client has enqueued items. Returns a function that removes it. */
export function onEnqueue(client: Keyspace, { name }: QueueKeys, listener: () => void): () => void {
  const listeners = enqueueListeners.get(client, name) ?? new Set()
  enqueueListeners.set(client, name, listeners.add(listener))
  return () => {
    if (listeners.delete(listener) && listeners.size === 0) enqueueListeners.delete(client, name)
  }
}
