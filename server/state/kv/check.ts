/**
 * Validates requests before they are proposed or served, with etcd's codes and messages.
 *
 * The checks need no state. The size of a request is checked where it is encoded.
 */

import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import {
  type DeleteRangeRequest,
  type LeaseGrantRequest,
  type PutRequest,
  type RangeRequest,
  type RequestOp,
  SortOrder,
  SortTarget,
  type TxnRequest,
} from '../../../client/wire/generated/rpc.js'
import { OPTIONS } from '../../config/options.js'
import { LEASE_TTL_SECONDS_MAX } from '../leases/lease.js'
import { checkDuplicates } from './check-duplicates.js'

const SORT_ORDERS: ReadonlySet<number> = new Set(Object.values(SortOrder))
const SORT_TARGETS: ReadonlySet<number> = new Set(Object.values(SortTarget))

/** @throws emptyKey, invalidSortOption */
export function checkRange(request: RangeRequest): void {
  if (request.key.length === 0) throw etcdErrors.emptyKey.error()
  if (!SORT_ORDERS.has(request.sortOrder) || !SORT_TARGETS.has(request.sortTarget))
    throw etcdErrors.invalidSortOption.error()
}

/** @throws emptyKey, valueProvided, leaseProvided */
export function checkPut(request: PutRequest): void {
  if (request.key.length === 0) throw etcdErrors.emptyKey.error()
  if (request.ignoreValue && request.value.length > 0) throw etcdErrors.valueProvided.error()
  if (request.ignoreLease && request.lease !== 0n) throw etcdErrors.leaseProvided.error()
}

/** @throws emptyKey */
export function checkDeleteRange(request: DeleteRangeRequest): void {
  if (request.key.length === 0) throw etcdErrors.emptyKey.error()
}

/**
 * Validates a transaction and the ones nested in it.
 *
 * @param opsMax upper bound on compares, and on operations per branch. A nested transaction may use
 *   what its parent leaves over. Default 128.
 * @throws tooManyOps, duplicateKey, keyNotFound (an operation without a request), and the
 *   errors of the operations
 */
export function checkTxn(request: TxnRequest, opsMax = OPTIONS.maxTxnOps.default): void {
  checkOps(request, opsMax)
  checkDuplicates(request.success)
  checkDuplicates(request.failure)
}

/** @throws leaseTTLTooLarge */
export function checkLeaseGrant(request: LeaseGrantRequest): void {
  if (request.TTL > LEASE_TTL_SECONDS_MAX) throw etcdErrors.leaseTTLTooLarge.error()
}

/**
 * Completes a lease grant before it is proposed: chooses an id if there is none, and raises the TTL
 * to the minimum. Both are then part of the log entry, so all members use the same values.
 *
 * @param ttlSecondsMin 1.5 election timeouts, rounded up; 2 with etcd's default timing.
 * @param newId returns a random positive id.
 * @throws leaseTTLTooLarge
 */
export function prepareLeaseGrant(
  request: LeaseGrantRequest,
  ttlSecondsMin: number,
  newId: () => bigint,
): LeaseGrantRequest {
  checkLeaseGrant(request)
  return {
    ID: request.ID === 0n ? newId() : request.ID,
    TTL: Math.max(request.TTL, ttlSecondsMin),
  }
}

function checkOps(request: TxnRequest, opsMax: number): void {
  const { compare, success, failure } = request
  const ops = Math.max(compare.length, success.length, failure.length)
  if (ops > opsMax) throw etcdErrors.tooManyOps.error()
  for (const { key } of compare) if (key.length === 0) throw etcdErrors.emptyKey.error()
  for (const op of success) checkOp(op, opsMax - ops)
  for (const op of failure) checkOp(op, opsMax - ops)
}

function checkOp(op: RequestOp, opsMax: number): void {
  if (op.requestRange) checkRange(op.requestRange)
  else if (op.requestPut) checkPut(op.requestPut)
  else if (op.requestDeleteRange) checkDeleteRange(op.requestDeleteRange)
  else if (op.requestTxn) checkOps(op.requestTxn, opsMax)
  else throw etcdErrors.keyNotFound.error()
}
