/**
 * Checks rejections: some state between the start and end of the operation must justify the error.
 *
 * Leases leave no trace in revisions, so for a rejection because of a lease, the only check is that
 * the request names a lease. Errors that depend on options of a member are not checked.
 */

import type { EtcdErrorName } from '../../../client/wire/etcd-errors.js'
import type { TxnRequest } from '../../../client/wire/generated/rpc.js'
import { type Call, Rejection } from '../../support/model/call.js'
import { latin1 } from '../../support/model/history.js'
import { checkDeleteRange, checkPut, checkRange, checkTxn } from '../../support/model/validate.js'
import { collectPuts, collectRanges, isSerializable, visitOperations } from '../call-parts.js'
import type { Operation } from '../operation.js'
import type { StoreHistoryIndex } from '../store-history.js'
import type { Compactions } from './compactions.js'
import type { RealTime } from './real-time.js'

/** The history that rejections are checked against. */
export interface RejectionContext {
  readonly storeHistory: StoreHistoryIndex
  readonly time: RealTime
  readonly compactions: Compactions
}

/** Rejections that depend only on the request. */
const VALIDATION_ERRORS: ReadonlySet<EtcdErrorName> = new Set([
  'emptyKey',
  'valueProvided',
  'leaseProvided',
  'duplicateKey',
  'invalidSortOption',
])

/** Checks a rejection. @returns what is wrong. */
export function checkRejection(
  operation: Operation,
  error: EtcdErrorName,
  context: RejectionContext,
): string | undefined {
  const { call } = operation
  if (VALIDATION_ERRORS.has(error))
    return failsValidation(call) ? undefined : 'the request is valid'
  if (error === 'compacted') return checkCompacted(operation, context)
  if (error === 'futureRev') return checkFutureRevision(operation, context)
  if (error === 'keyNotFound') return checkKeyNotFound(operation, context)
  if (error === 'leaseNotFound') return namesLease(call) ? undefined : 'it names no lease'
  if (error === 'leaseExist' || error === 'leaseTTLTooLarge')
    return call.kind === 'leaseGrant' ? undefined : 'it grants no lease'
  return undefined
}

function checkCompacted(
  operation: Operation,
  { time, compactions }: RejectionContext,
): string | undefined {
  const { call, began, streamed } = operation
  const revisions = listRequestedRevisions(call)
  // All parts of a stream are read at the revision of the first, as in etcd.
  if (streamed && revisions.length === 0)
    revisions.push(isSerializable(call) ? 1 : time.floor(began))
  const oldest = Math.min(...revisions)
  // A compaction of an already compacted revision is rejected. A read is rejected only at lower
  // revisions.
  const mark = call.kind === 'compaction' ? oldest : oldest + 1
  if (mark < 0 && call.kind !== 'range') return undefined
  if (compactions.mayHaveReached(mark, operation, time)) return undefined
  return `revision ${oldest} was not compacted`
}

function checkFutureRevision(
  { call, began }: Operation,
  { time }: RejectionContext,
): string | undefined {
  const newest = Math.max(...listRequestedRevisions(call))
  if (newest === Number.NEGATIVE_INFINITY) return 'it requests no revision'
  const floor = time.floor(began)
  if (newest > floor || (isSerializable(call) && newest > 1)) return undefined
  return `revision ${newest} is not higher than ${floor}, which was known before the operation began`
}

/** Revisions that the call contains. */
function listRequestedRevisions(call: Call): number[] {
  if (call.kind === 'compaction') return [call.request.revision]
  const revisions = collectRanges(call).map(({ revision }) => revision)
  if (call.kind === 'range') return revisions.filter((revision) => revision > 0)
  return revisions.filter((revision) => revision !== 0)
}

/**
 * Checks the rejection of a put with `ignore_value` or `ignore_lease`, which requires an existing
 * key. In a transaction, the key depends on the branch that was executed and is not checked.
 */
function checkKeyNotFound(
  operation: Operation,
  { storeHistory, time }: RejectionContext,
): string | undefined {
  const { call, began, ended } = operation
  if (call.kind === 'txn' && hasEmptyOperation(call.request)) return undefined
  const keeps = collectPuts(call).some((put) => put.ignoreValue || put.ignoreLease)
  if (!keeps) return 'it does not use ignore_value or ignore_lease'
  if (call.kind !== 'put') return undefined
  const key = latin1(call.request.key)
  if (storeHistory.wasMissing(key, time.floor(began), time.ceiling(ended) - 1)) return undefined
  return 'the key existed throughout the operation'
}

/** Whether the transaction contains an empty operation. */
function hasEmptyOperation(request: TxnRequest): boolean {
  let found = false
  visitOperations(request, (op) => {
    found ||= Object.values(op).every((each) => each === undefined)
  })
  return found
}

function namesLease(call: Call): boolean {
  return call.kind === 'leaseRevoke' || collectPuts(call).some(({ lease }) => lease !== 0n)
}

function failsValidation(call: Call): boolean {
  try {
    if (call.kind === 'range') checkRange(call.request)
    if (call.kind === 'put') checkPut(call.request)
    if (call.kind === 'deleteRange') checkDeleteRange(call.request)
    if (call.kind === 'txn') checkTxn(call.request, Number.POSITIVE_INFINITY)
    return false
  } catch (error) {
    if (error instanceof Rejection) return true
    throw error
  }
}
