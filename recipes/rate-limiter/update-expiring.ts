/** Changes a key that expires some time after its last change. */

import { LeasePool } from '../../client/internal.js'
import { hasCode } from '../core/errors.js'
import { getLeaseGroup } from '../core/session/lease-groups.js'
import type {
  AtomicValue,
  AtomicValueChange,
  AtomicValueState,
  NextValue,
} from '../counters/atomic-value.js'

/** Upper bound on leases that the server may report missing during one update. */
const LOST_LEASES_MAX = 3

/** Returns a lease that keeps the key for this many milliseconds; undefined if it must be granted. */
export type FindLease = (keepMs: number) => bigint | undefined

/**
 * Like {@link AtomicValue.update}.
 *
 * @param name of the recipe, which decides with which keys the lease is shared.
 * @param next must return undefined if it finds no lease. It is called again after the grant.
 */
export async function updateExpiring(
  value: AtomicValue,
  name: string,
  next: (state: AtomicValueState, findLease: FindLease) => NextValue | undefined,
): Promise<AtomicValueChange> {
  const { client, key } = value
  let leases: LeasePool | undefined
  let needsLease = false
  const findLease: FindLease = (keepMs) => {
    leases = LeasePool.keeping(client, getLeaseGroup(client, name), keepMs)
    const lease = leases.find(key)
    needsLease = lease === undefined
    return lease?.id
  }
  for (let lostLeases = 0; ;) {
    try {
      const change = await value.update((state) => {
        needsLease = false
        const changed = next(state, findLease)
        return needsLease ? 'stop' : changed
      })
      if (!needsLease) return change
      await leases?.get(key)
    } catch (error) {
      if (!hasCode(error, 'lease-not-found') || ++lostLeases > LOST_LEASES_MAX) throw error
      leases?.reset()
    }
  }
}
