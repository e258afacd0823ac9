/** Applies lease commands. Each one is checked before it changes anything. */

import type { Init } from '../../../client/wire/codec.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { Command, LeaseRevoke } from '../../../client/wire/generated/command.js'
import type {
  LeaseCheckpointRequest,
  LeaseCheckpointResponse,
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseRevokeResponse,
} from '../../../client/wire/generated/rpc.js'
import { sortSteps } from '../../mvcc/sort-steps.js'
import type { Steps } from '../../mvcc/steps.js'
import type { KvState } from '../kv/apply-kv.js'
import type { Sessions } from '../pipeline/sessions.js'

/** State that lease commands change. */
export interface LeaseState extends KvState {
  readonly sessions: Sessions
}

/**
 * Grants a lease.
 *
 * @param index index of the log entry.
 * @param username user who requested the lease.
 * @throws leaseNotFound (id 0), leaseTTLTooLarge, leaseExist
 */
export function applyLeaseGrant(
  { store, lessor }: KvState,
  { ID, TTL }: LeaseGrantRequest,
  index: number,
  username: string,
): Init<LeaseGrantResponse> {
  const ttlSeconds = lessor.grant(ID, TTL, index, username)
  return { header: { revision: store.revision }, ID, TTL: ttlSeconds }
}

/**
 * Applies a revocation that a client or the leader has requested.
 *
 * A revocation by the leader contains the leader's term and applied index. It is rejected in a
 * later term, because the new leader may have renewed the lease. It is also rejected if another
 * lease with the same id has been granted in the meantime.
 *
 * @param term term of the log entry.
 * @throws notLeader (another term), leaseNotFound
 */
export function* applyLeaseRevoke(
  state: LeaseState,
  { ID, leaderTerm }: LeaseRevoke,
  { appliedIndex }: Pick<Command, 'appliedIndex'>,
  term: number,
): Steps<Init<LeaseRevokeResponse>> {
  if (leaderTerm !== 0 && leaderTerm !== term) throw etcdErrors.notLeader.error()
  if (!state.lessor.existedAt(ID, appliedIndex)) throw etcdErrors.leaseNotFound.error()
  return yield* revokeLease(state, ID)
}

/**
 * Revokes a lease: ends its session and deletes its keys, in key order and in one revision.
 *
 * @throws leaseNotFound
 */
export function* revokeLease(
  { store, lessor, sessions }: LeaseState,
  id: bigint,
): Steps<Init<LeaseRevokeResponse>> {
  if (!lessor.has(id)) throw etcdErrors.leaseNotFound.error()
  const keys = yield* sortSteps(lessor.unsortedKeys(id), (a, b) => (a < b ? -1 : 1))
  const transaction = store.begin()
  yield* transaction.deleteKeySteps(keys, (_, { key }) => lessor.detach(key, id))
  lessor.remove(id)
  transaction.end()
  sessions.end(id)
  return { header: { revision: store.revision } }
}

/**
 * Stores the remaining time of leases. Skips leases that were granted after the leader's
 * `appliedIndex`.
 */
export function applyLeaseCheckpoint(
  { store, lessor }: KvState,
  { checkpoints }: LeaseCheckpointRequest,
  { appliedIndex }: Pick<Command, 'appliedIndex'>,
): Init<LeaseCheckpointResponse> {
  for (const checkpoint of checkpoints)
    if (lessor.existedAt(checkpoint.ID, appliedIndex)) lessor.checkpoint(checkpoint)
  return { header: { revision: store.revision } }
}
