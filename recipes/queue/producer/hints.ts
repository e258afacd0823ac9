/**
 * The lease for the markers of an enqueue, and the hint for its positions.
 *
 * A hint is the latest revision that was seen with the lease. It is therefore never older than the
 * lease, and never comes from a store that has been replaced.
 */

import type { Keyspace, Lease } from '../../../client/index.js'
import { ClientMap } from '../../core/client-map.js'
import { noteResponse } from '../../core/waiting/run-requests.js'
import type { QueueKeys } from '../store/keys.js'
import type { InsertTarget } from './insert-batch.js'
/** What a transaction needs to enqueue items. */
export interface Hint {
  readonly lease: Lease
  revision: number
}

const hints = new WeakMap<Lease, Promise<Hint>>()
const enqueueCounts = new ClientMap<number>(10_000)

/** Returns a lease and its hint. Calls resolve in order. @param keyCount new keys on the lease. */
export async function getHint(
  { client, keys, markers }: InsertTarget,
  keyCount: number,
): Promise<Hint> {
  const lease = await markers.get(keyCount)
  for (let shared = hints.get(lease); shared !== undefined; shared = hints.get(lease)) {
    try {
      return await shared
    } catch {
      // That call may be for a queue which this user cannot read.
    }
  }
  const reading = client.kv.getAll({ prefix: keys.one('tail') }, { limit: 1 })
  const hint = reading.then(({ revision }) => ({ lease, revision }))
  hint.catch(() => hints.delete(lease))
  hints.set(lease, hint)
  return await hint
}

/** Notes the response to an enqueue. */
export function noteEnqueue({ client, keys }: InsertTarget, hint: Hint, revision: number): void {
  hint.revision = revision
  enqueueCounts.set(client, keys.name, countEnqueues(client, keys) + 1)
  noteResponse(client)
}

/** Returns a number that changes whenever this client has enqueued items. */
export function countEnqueues(client: Keyspace, keys: QueueKeys): number {
  return enqueueCounts.get(client, keys.name) ?? 0
}
