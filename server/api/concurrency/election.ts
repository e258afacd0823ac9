/** The unary methods of the Election service. */

import { cancelled } from '../../../client/host/calls/failure.js'
import type {
  CampaignRequest,
  CampaignResponse,
  LeaderKey,
  LeaderRequest,
  LeaderResponse,
  ProclaimRequest,
  ProclaimResponse,
  ResignRequest,
  ResignResponse,
} from '../../../client/wire/generated/election.js'
import { SortOrder, SortTarget } from '../../../client/wire/generated/rpc.js'
import { KV } from '../../../client/wire/methods.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import type { CallerStore } from './caller-store.js'
import { QueueEntry } from './queue-entry.js'
import { ifCreatedAt, resolveLease, toQueueKey, toQueueRange, toRemoval } from './queue-keys.js'

/**
 * Waits until all earlier candidates are gone. As in etcd, it does not check that the candidate's
 * own key still exists. A call that fails deletes its key.
 *
 * @throws the errors of Txn and Range
 */
export async function campaign(
  store: CallerStore,
  request: CampaignRequest,
): Promise<CampaignResponse> {
  await store.identify()
  const { name, value } = request
  const lease = await resolveLease(store, request.lease)
  const key = toQueueKey(name, lease)
  const enqueued = await store.call(KV.txn, {
    compare: ifCreatedAt(key, 0),
    success: [{ requestPut: { key, value, lease } }],
    failure: [{ requestRange: { key } }],
  })
  const entry = new QueueEntry(store, name, key, enqueued)
  const leader = { name, key, rev: entry.createRevision, lease }
  try {
    if (entry.existing !== undefined && Buffer.compare(entry.existing.value, value) !== 0)
      await proclaim(store, { leader, value })
    await entry.waitForPredecessors()
    if (store.isCancelled) throw cancelled()
    return { header: enqueued.header, leader }
  } catch (error) {
    await entry.withdraw()
    throw error
  }
}

/** Changes a candidate's value. @throws `election: not leader`; the errors of Txn */
export async function proclaim(
  store: CallerStore,
  { leader, value }: ProclaimRequest,
): Promise<ProclaimResponse> {
  const { key, rev, lease } = await resolveLeaderKey(store, leader)
  const { header, succeeded } = await store.call(KV.txn, {
    compare: ifCreatedAt(key, rev),
    success: [{ requestPut: { key, value, lease } }],
  })
  if (!succeeded) throw new RpcError(Status.UNKNOWN, 'election: not leader')
  return { header }
}

/** Deletes a candidate's key, if it still exists. @throws the errors of Txn */
export async function resign(store: CallerStore, request: ResignRequest): Promise<ResignResponse> {
  const { key, rev } = await resolveLeaderKey(store, request.leader)
  const { header } = await store.call(KV.txn, toRemoval(key, rev))
  return { header }
}

/** Returns the leader's key. @throws `election: no leader`; the errors of Range */
export async function getLeader(
  store: CallerStore,
  { name }: LeaderRequest,
): Promise<LeaderResponse> {
  const response = await findLeader(store, name, { serializable: false })
  if (response.kv === undefined) throw new RpcError(Status.UNKNOWN, 'election: no leader')
  return response
}

/** Reads the oldest key of an election, if there is one. @throws the errors of Range */
export async function findLeader(
  store: CallerStore,
  name: Uint8Array,
  { serializable }: { serializable: boolean },
): Promise<LeaderResponse> {
  const { header, kvs } = await store.scan({
    ...toQueueRange(name),
    sortTarget: SortTarget.CREATE,
    sortOrder: SortOrder.ASCEND,
    limit: 1,
    serializable,
  })
  return { header, kv: kvs[0] }
}

async function resolveLeaderKey(store: CallerStore, leader?: LeaderKey): Promise<LeaderKey> {
  if (leader === undefined) throw new RpcError(Status.UNKNOWN, '"leader" field must be provided')
  return { ...leader, lease: await resolveLease(store, leader.lease) }
}
