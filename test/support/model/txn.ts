/**
 * Puts, deletions and transactions on a draft (v3.7.1 `txn/`).
 *
 * A transaction has three steps. First, all compares, including nested ones, are evaluated on the
 * state before the transaction. They determine the path, that is, the operations to execute. Next,
 * every operation on the path is validated against the same state. Finally, the operations are
 * executed in order, and reads see earlier writes.
 */

import {
  type Compare,
  CompareResult,
  CompareTarget,
  type DeleteRangeRequest,
  DeleteRangeResponse,
  type PutRequest,
  PutResponse,
  type RangeRequest,
  type RequestOp,
  ResponseOp,
  type TxnRequest,
  TxnResponse,
} from '../../../client/wire/generated/rpc.js'
import { Rejection } from './call.js'
import type { Draft } from './draft.js'
import { type Kv, latin1, toWireKv } from './history.js'
import { executeRange } from './range.js'
import type { State } from './state.js'

/** Ids of existing leases. */
export type LeaseIds = { has(id: bigint): boolean }

/** Puts a key. Rejects an unknown lease, and `ignore_value` or `ignore_lease` for a missing key. */
export function executePut(draft: Draft, request: PutRequest, leases: LeaseIds): PutResponse {
  checkPutState(draft.state, request, leases)
  const key = latin1(request.key)
  const old = draft.state.get(key)
  const value = request.ignoreValue ? old!.value : request.value
  const lease = request.ignoreLease ? old!.lease : request.lease
  draft.put(key, value, lease)
  const prevKv = request.prevKv && old ? toWireKv(old) : undefined
  return PutResponse.create({ header: { revision: draft.revision }, prevKv })
}

/** Deletes all existing keys in the range, in key order. */
export function executeDeleteRange(draft: Draft, request: DeleteRangeRequest): DeleteRangeResponse {
  const kvs = draft.state.select(latin1(request.key), latin1(request.rangeEnd))
  for (const kv of kvs) draft.delete(kv.key)
  return {
    ...DeleteRangeResponse.create({
      header: { revision: draft.revision },
      deleted: kvs.length,
    }),
    prevKvs: request.prevKv ? kvs.map(toWireKv) : [],
  }
}

/** Executes a transaction. After a rejection all of its changes must be undone. */
export function executeTxn(draft: Draft, request: TxnRequest, leases: LeaseIds): TxnResponse {
  const path = resolvePath(request, draft.state)
  checkPath(path, draft, leases)
  const responses = path.ops.map((op) => executeOp(draft, op, leases))
  const header = { revision: draft.revision }
  return { ...TxnResponse.create({ header, succeeded: path.succeeded }), responses }
}

/** The operations of a transaction once its compares have been evaluated. */
interface ExecutionPath {
  readonly succeeded: boolean
  readonly ops: readonly (RequestOp | ExecutionPath)[]
}

function isPath(op: RequestOp | ExecutionPath): op is ExecutionPath {
  return 'ops' in op
}

function resolvePath(request: TxnRequest, state: State): ExecutionPath {
  const succeeded = request.compare.every((compare) => compareHolds(compare, state))
  const ops = succeeded ? request.success : request.failure
  return {
    succeeded,
    ops: ops.map((op) => (op.requestTxn ? resolvePath(op.requestTxn, state) : op)),
  }
}

function checkPath(path: ExecutionPath, draft: Draft, leases: LeaseIds): void {
  for (const op of path.ops) {
    if (isPath(op)) checkPath(op, draft, leases)
    else if (op.requestPut) checkPutState(draft.state, op.requestPut, leases)
    else if (op.requestRange) checkRangeState(draft, op.requestRange)
  }
}

function checkPutState(state: State, request: PutRequest, leases: LeaseIds): void {
  if (request.lease !== 0n && !leases.has(request.lease)) throw new Rejection('leaseNotFound')
  if ((request.ignoreValue || request.ignoreLease) && !state.has(latin1(request.key))) {
    throw new Rejection('keyNotFound')
  }
}

/**
 * Rejects future and compacted revisions. Unlike in a plain range, a negative revision counts as
 * compacted as soon as there has been a compaction.
 */
function checkRangeState(draft: Draft, { revision }: RangeRequest): void {
  if (revision === 0) return
  if (revision > draft.base.revision) throw new Rejection('futureRev')
  if (revision < draft.base.compactRevision) throw new Rejection('compacted')
}

function executeOp(draft: Draft, op: RequestOp | ExecutionPath, leases: LeaseIds): ResponseOp {
  const response = ResponseOp.create()
  if (isPath(op)) {
    const responses = op.ops.map((inner) => executeOp(draft, inner, leases))
    const txn = TxnResponse.create({ header: {}, succeeded: op.succeeded })
    response.responseTxn = { ...txn, responses }
  } else if (op.requestRange) {
    response.responseRange = executeRange(draft, op.requestRange)
  } else if (op.requestPut) {
    response.responsePut = executePut(draft, op.requestPut, leases)
  } else if (op.requestDeleteRange) {
    response.responseDeleteRange = executeDeleteRange(draft, op.requestDeleteRange)
  } else throw new Error('An empty operation passed the validation')
  return response
}

/**
 * Whether a compare succeeds for every key in its range. An empty range is handled like a key whose
 * numbers are all 0.
 */
function compareHolds(compare: Compare, state: State): boolean {
  const kvs = state.select(latin1(compare.key), latin1(compare.rangeEnd))
  if (kvs.length > 0) return kvs.every((kv) => compareHoldsFor(compare, kv))
  // A missing value cannot be distinguished from an empty one on the wire, so it never matches.
  if (compare.target === CompareTarget.VALUE) return false
  return compareHoldsFor(compare, undefined)
}

function compareHoldsFor(compare: Compare, kv: Kv | undefined): boolean {
  const order = compareToOperand(compare, kv)
  switch (compare.result) {
    case CompareResult.EQUAL:
      return order === 0
    case CompareResult.NOT_EQUAL:
      return order !== 0
    case CompareResult.GREATER:
      return order > 0
    case CompareResult.LESS:
      return order < 0
    default:
      return true
  }
}

/**
 * Returns a number with the sign of (key - operand). An operand for another target counts as unset,
 * that is 0 or empty.
 */
function compareToOperand(compare: Compare, kv: Kv | undefined): number {
  switch (compare.target) {
    case CompareTarget.VERSION:
      return (kv?.version ?? 0) - (compare.version ?? 0)
    case CompareTarget.CREATE:
      return (kv?.createRevision ?? 0) - (compare.createRevision ?? 0)
    case CompareTarget.MOD:
      return (kv?.modRevision ?? 0) - (compare.modRevision ?? 0)
    case CompareTarget.LEASE:
      return (
        Number((kv?.lease ?? 0n) > (compare.lease ?? 0n)) -
        Number((kv?.lease ?? 0n) < (compare.lease ?? 0n))
      )
    case CompareTarget.VALUE:
      return Buffer.compare(kv!.value, compare.value ?? new Uint8Array())
    default:
      return 0
  }
}
