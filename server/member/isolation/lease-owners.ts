/** Keeps users away from the leases of others. A lease without an owner has only etcd's rules. */

import type { PutRequest } from '../../../client/wire/generated/rpc.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import { LEASE_REFUSED } from '../../../client/wire/user-limits.js'
import { decodeKey } from '../../mvcc/interval.js'
import type { StateMachine } from '../../state/machine.js'

/** Whether another user has granted the lease. */
export function isForeignLease({ lessor }: StateMachine, user: string, id: bigint): boolean {
  const owner = id === 0n ? '' : lessor.findGranter(id)
  return owner !== '' && owner !== user
}

/** Whether a put adds a key to another user's lease. It may rewrite one that is there already. */
export function isForeignAttachment(machine: StateMachine, user: string, put: PutRequest): boolean {
  if (!isForeignLease(machine, user, put.lease)) return false
  return machine.store.get(decodeKey(put.key))?.lease !== put.lease
}

/** Creates the error for a write to another user's lease. */
export function refuseForeignLease(user: string, id: bigint): RpcError {
  const lease = BigInt.asUintN(64, id).toString(16)
  return new RpcError(
    Status.PERMISSION_DENIED,
    `${LEASE_REFUSED}The user ${user} has not granted the lease ${lease}. Only its owner and root can revoke it or attach keys to it.`,
  )
}
