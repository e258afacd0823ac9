/**
 * Validates requests the way etcd does, before they reach the store.
 *
 * Follows etcd v3.7.1 `v3rpc/key.go`, including two peculiarities of the search for keys that a
 * transaction changes twice: a deletion with the end `\0` covers no keys, and the order of nested
 * transactions matters.
 */

import type {
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from '../../../client/wire/generated/rpc.js'
import { Rejection } from './call.js'
import { latin1 } from './history.js'

/** Rejects an empty key and unknown sort options. */
export function checkRange(request: RangeRequest): void {
  if (request.key.length === 0) throw new Rejection('emptyKey')
  if (![0, 1, 2].includes(request.sortOrder)) throw new Rejection('invalidSortOption')
  if (![0, 1, 2, 3, 4].includes(request.sortTarget)) throw new Rejection('invalidSortOption')
}

/** Rejects an empty key, and a value or lease together with `ignore_value` or `ignore_lease`. */
export function checkPut(request: PutRequest): void {
  if (request.key.length === 0) throw new Rejection('emptyKey')
  if (request.ignoreValue && request.value.length > 0) throw new Rejection('valueProvided')
  if (request.ignoreLease && request.lease !== 0n) throw new Rejection('leaseProvided')
}

/** Rejects an empty key. */
export function checkDeleteRange(request: DeleteRangeRequest): void {
  if (request.key.length === 0) throw new Rejection('emptyKey')
}

/** Rejects too many operations, invalid ones, and a key that one path would change twice. */
export function checkTxn(request: TxnRequest, opsMax: number): void {
  checkTxnOps(request, opsMax)
  collectChanges(request.success)
  collectChanges(request.failure)
}

function checkTxnOps(request: TxnRequest, opsMax: number): void {
  const { compare, success, failure } = request
  const ops = Math.max(compare.length, success.length, failure.length)
  if (ops > opsMax) throw new Rejection('tooManyOps')
  if (compare.some(({ key }) => key.length === 0)) throw new Rejection('emptyKey')
  for (const op of [...success, ...failure]) checkOp(op, opsMax - ops)
}

function checkOp(op: RequestOp, opsMax: number): void {
  if (op.requestRange) checkRange(op.requestRange)
  else if (op.requestPut) checkPut(op.requestPut)
  else if (op.requestDeleteRange) checkDeleteRange(op.requestDeleteRange)
  else if (op.requestTxn) checkTxnOps(op.requestTxn, opsMax)
  else throw new Rejection('keyNotFound')
}

/** Keys that a list of operations puts, and ranges that it deletes. */
interface Changes {
  readonly puts: Set<string>
  readonly deletions: { readonly key: string; readonly rangeEnd: string }[]
}

/**
 * Collects the changes of a branch: its own deletions, then its transactions, then its own puts.
 */
function collectChanges(ops: readonly RequestOp[]): Changes {
  const puts = new Set<string>()
  const deletions: Changes['deletions'] = []
  const add = (key: string, allowed?: ReadonlySet<string>) => {
    if (puts.has(key) && !allowed?.has(key)) throw new Rejection('duplicateKey')
    if (deletions.some((range) => isDeletedBy(range, key))) throw new Rejection('duplicateKey')
    puts.add(key)
  }
  for (const { requestDeleteRange: request } of ops) {
    if (request) deletions.push({ key: latin1(request.key), rangeEnd: latin1(request.rangeEnd) })
  }
  for (const { requestTxn: request } of ops) {
    if (!request) continue
    const success = collectChanges(request.success)
    const failure = collectChanges(request.failure)
    for (const key of success.puts) add(key)
    for (const key of failure.puts) add(key, success.puts)
    deletions.push(...success.deletions, ...failure.deletions)
  }
  for (const { requestPut: request } of ops) if (request) add(latin1(request.key))
  return { puts, deletions }
}

/** Compares plain strings, as etcd does here: an end of `\0` is a string that sorts first. */
function isDeletedBy(range: { key: string; rangeEnd: string }, key: string): boolean {
  if (range.rangeEnd === '') return key === range.key
  return key >= range.key && key < range.rangeEnd
}
