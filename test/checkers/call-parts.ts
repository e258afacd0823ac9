/**
 * Collects the puts and ranges in a call, including those in nested transactions, and classifies
 * calls.
 */

import type {
  PutRequest,
  RangeRequest,
  RequestOp,
  ResponseOp,
  TxnRequest,
} from '../../client/wire/generated/rpc.js'
import type { Call, Calls } from '../support/model/call.js'

/** All puts that the call may execute, whatever the results of its compares. */
export function collectPuts(call: Call): PutRequest[] {
  if (call.kind === 'put') return [call.request]
  if (call.kind !== 'txn') return []
  const puts: PutRequest[] = []
  visitOperations(call.request, ({ requestPut }) => requestPut && puts.push(requestPut))
  return puts
}

/** All ranges that the call may read. */
export function collectRanges(call: Call): RangeRequest[] {
  if (call.kind === 'range') return [call.request]
  if (call.kind !== 'txn') return []
  const ranges: RangeRequest[] = []
  visitOperations(call.request, ({ requestRange }) => requestRange && ranges.push(requestRange))
  return ranges
}

/**
 * Visits all operations in both branches. For a nested transaction, visits the operations in it,
 * not the transaction itself.
 */
export function visitOperations(
  { success, failure }: TxnRequest,
  visit: (op: RequestOp) => void,
): void {
  for (const ops of [success, failure])
    for (const op of ops)
      if (op.requestTxn) visitOperations(op.requestTxn, visit)
      else visit(op)
}

/** Whether the server executes the call without a log entry. */
export function isRead(call: Call): boolean {
  if (call.kind !== 'txn') return call.kind === 'range'
  let reads = true
  visitOperations(call.request, ({ requestRange }) => {
    if (requestRange === undefined) reads = false
  })
  return reads
}

/**
 * Whether the call is a serializable read, which may return an old state. For a transaction, all of
 * its operations must be serializable ranges.
 */
export function isSerializable(call: Call): boolean {
  if (call.kind !== 'txn') return call.kind === 'range' && call.request.serializable
  const { success, failure } = call.request
  return [...success, ...failure].every(({ requestRange }) => requestRange?.serializable)
}

/**
 * Whether the response shows that the call changed a key, which means that its header has the
 * revision of the change. False for a lease revocation, whose response does not show it.
 */
export function hasChangedKeys(call: Call, response: Calls[Call['kind']][1]): boolean {
  if (call.kind === 'put') return true
  if (call.kind === 'deleteRange') return (response as Calls['deleteRange'][1]).deleted > 0
  return call.kind === 'txn' && (response as Calls['txn'][1]).responses.some(hasChangedKeysIn)
}

function hasChangedKeysIn({ responsePut, responseDeleteRange, responseTxn }: ResponseOp): boolean {
  if (responsePut) return true
  if (responseDeleteRange) return responseDeleteRange.deleted > 0
  return responseTxn?.responses.some(hasChangedKeysIn) ?? false
}
