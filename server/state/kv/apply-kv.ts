/**
 * Applies puts, deletions and compactions.
 *
 * Each command is first checked and then executed. The check may throw an etcd error, but changes
 * nothing. A checked command always succeeds. Transactions use the same two steps for each
 * operation.
 */

import type { Init } from '../../../client/wire/codec.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type {
  CompactionRequest,
  CompactionResponse,
  DeleteRangeRequest,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
} from '../../../client/wire/generated/rpc.js'
import { decodeKey, toInterval } from '../../mvcc/interval.js'
import type { Steps } from '../../mvcc/steps.js'
import { type Store, type StoredKv, toWire } from '../../mvcc/store.js'
import type { WriteTransaction } from '../../mvcc/write-transaction.js'
import type { Lessor } from '../leases/lessor.js'
import type { HeapQuota } from '../space/heap-quota.js'
import { checkPut } from './check.js'
import { ResponseBudget } from './response-budget.js'

/** State that key-value commands change. */
export interface KvState {
  readonly store: Store
  readonly lessor: Lessor
  /** Not replicated. */
  readonly heapQuota?: Pick<HeapQuota, 'needsCompaction' | 'bytesMax'>
}

/** Applies a put. @throws leaseNotFound, keyNotFound */
export function applyPut(state: KvState, request: PutRequest): Init<PutResponse> {
  checkPutState(state, request)
  const transaction = state.store.begin()
  const response = executePut(transaction, state.lessor, request)
  transaction.end()
  return response
}

/** Applies a deletion. Deleting nothing is not an error and creates no revision. */
export function* applyDeleteRange(
  state: KvState,
  request: DeleteRangeRequest,
): Steps<Init<DeleteRangeResponse>> {
  const transaction = state.store.begin()
  const response = yield* executeDeleteRange(
    transaction,
    state.lessor,
    request,
    new ResponseBudget(),
  )
  transaction.end()
  return response
}

/**
 * Applies a compaction. The store removes old versions in the background.
 *
 * @throws compacted, futureRev
 */
export function applyCompaction(
  { store, heapQuota }: KvState,
  request: CompactionRequest,
): Init<CompactionResponse> {
  // The hash reads all keys, which would delay a compaction that must free the heap.
  store.compact(request.revision, !heapQuota?.needsCompaction)
  return { header: { revision: store.revision } }
}

/**
 * Checks that the lease in a put exists. If the put keeps the key's value or lease, also checks
 * that the key exists.
 *
 * Repeats the request validation: if the log contains an invalid entry, every member must reject it
 * instead of stopping with a fatal error.
 *
 * @throws leaseNotFound, keyNotFound, and the errors of checkPut
 */
export function checkPutState({ store, lessor }: KvState, request: PutRequest): void {
  checkPut(request)
  if (request.lease !== 0n && !lessor.has(request.lease)) throw etcdErrors.leaseNotFound.error()
  if ((request.ignoreValue || request.ignoreLease) && !store.get(decodeKey(request.key)))
    throw etcdErrors.keyNotFound.error()
}

/** Puts a key and attaches it to the lease in the request, or detaches it if there is none. */
export function executePut(
  transaction: WriteTransaction,
  lessor: Lessor,
  request: PutRequest,
): Init<PutResponse> {
  const key = decodeKey(request.key)
  const old =
    request.ignoreValue || request.ignoreLease ? getKeptVersion(transaction, key) : undefined
  const value = request.ignoreValue ? old!.value : request.value
  const lease = request.ignoreLease ? old!.lease : request.lease
  const { kv, prev } = transaction.put(key, value, lease)
  if (prev !== undefined && prev.lease !== lease) lessor.detach(key, prev.lease)
  lessor.attach(kv.key, lease)
  const prevKv = request.prevKv && prev !== undefined ? toWire(prev) : undefined
  return { header: { revision: kv.modRevision }, prevKv }
}

/** Like {@link executeDeleteRange} for a request without `rangeEnd` and `prevKv`, without steps. */
export function executeDeleteKey(
  transaction: WriteTransaction,
  lessor: Lessor,
  request: DeleteRangeRequest,
): Init<DeleteRangeResponse> {
  const prev = transaction.deleteKey(decodeKey(request.key))
  if (prev !== undefined) lessor.detach(prev.key, prev.lease)
  return { header: { revision: revisionIn(transaction) }, deleted: prev ? 1 : 0, prevKvs: [] }
}

/** Deletes all keys in the range, in key order, and detaches them from their leases. */
export function* executeDeleteRange(
  transaction: WriteTransaction,
  lessor: Lessor,
  request: DeleteRangeRequest,
  budget: ResponseBudget,
): Steps<Init<DeleteRangeResponse>> {
  const previous = request.prevKv ? budget.createList() : undefined
  const interval = toInterval(request.key, request.rangeEnd)
  const deleted = yield* transaction.deleteSteps(interval, (prev, { key, lease }) => {
    if (previous !== undefined) budget.add(previous, toWire(prev()))
    lessor.detach(key, lease)
  })
  return { header: { revision: revisionIn(transaction) }, deleted, prevKvs: previous?.kvs ?? [] }
}

/**
 * The revision that a read inside the transaction sees. It is one higher after the first change.
 */
export function revisionIn(transaction: WriteTransaction): number {
  return transaction.changeCount > 0 ? transaction.revision + 1 : transaction.revision
}

function getKeptVersion(transaction: WriteTransaction, key: string): StoredKv {
  const old = transaction.get(key)
  if (old === undefined) throw new Error('Put with ignoreValue or ignoreLease was not checked')
  return old
}
