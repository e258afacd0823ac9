/** Results of the operations in a transaction. */

import { ConclaveError } from '../errors.js'
import type { ResponseHeader, ResponseOp, TxnResponse } from '../wire/generated/rpc.js'
import {
  type DeleteResult,
  type Header,
  type PutResult,
  type RangeResult,
  toDeleteResult,
  toHeader,
  toPutResult,
  toRangeResult,
} from './requests.js'

/** Result of `op.get`. */
export interface GetOpResult extends RangeResult {
  readonly type: 'get'
}

/** Result of `op.put`. */
export interface PutOpResult extends PutResult {
  readonly type: 'put'
}

/** Result of `op.delete`. */
export interface DeleteOpResult extends DeleteResult {
  readonly type: 'delete'
}

/** Result of `op.txn`. */
export type TxnOpResult<
  Then extends readonly OpResult[] = readonly OpResult[],
  Else extends readonly OpResult[] = readonly OpResult[],
> = { readonly type: 'txn' } & TxnResult<Then, Else>

/** Result of an operation. `type` says which kind of operation it was. */
export type OpResult =
  | GetOpResult
  | PutOpResult
  | DeleteOpResult
  | ({ readonly type: 'txn' } & TxnOutcome<boolean, readonly OpResult[]>)

/** Result of a transaction. `succeeded` says which branch was executed. */
export type TxnResult<
  Then extends readonly OpResult[] = readonly OpResult[],
  Else extends readonly OpResult[] = readonly OpResult[],
> = TxnOutcome<true, Then> | TxnOutcome<false, Else>

/** Result of one branch of a transaction. */
export interface TxnOutcome<
  Succeeded extends boolean,
  Results extends readonly OpResult[] = readonly OpResult[],
> {
  /** Whether the conditions held and the `then` branch was executed. */
  readonly succeeded: Succeeded
  /** Results of the executed operations, in order. */
  readonly responses: Results
  /** Revision of the store after the transaction. */
  readonly revision: number
  readonly header: Header
}

/** Converts the response of a transaction. */
export function toTxnResult(response: TxnResponse): TxnOutcome<boolean> {
  const header = toHeader(response.header)
  shareHeaders(response.responses)
  const responses = response.responses.map(toOpResult)
  return { succeeded: response.succeeded, responses, revision: header.revision, header }
}

/** Gives consecutive operations with equal headers the same object, which is converted only once. */
function shareHeaders(responses: readonly ResponseOp[]): void {
  let shared: ResponseHeader | undefined
  for (const { responsePut, responseDeleteRange, responseRange } of responses) {
    const response = responsePut ?? responseDeleteRange ?? responseRange
    if (response === undefined) continue
    if (response.header?.revision === shared?.revision) response.header = shared
    else shared = response.header
  }
}

function toOpResult(response: ResponseOp): OpResult {
  const { responseRange, responsePut, responseDeleteRange, responseTxn } = response
  // A spread would take longer than the conversion.
  if (responseRange !== undefined) {
    const { kvs, count, more, revision, header } = toRangeResult(responseRange)
    return { type: 'get', kvs, count, more, revision, header }
  }
  if (responsePut !== undefined) {
    const { revision, prev, header } = toPutResult(responsePut)
    return { type: 'put', revision, prev, header }
  }
  if (responseDeleteRange !== undefined) {
    const { deleted, prev, revision, header } = toDeleteResult(responseDeleteRange)
    return { type: 'delete', deleted, prev, revision, header }
  }
  if (responseTxn !== undefined) {
    const { succeeded, responses, revision, header } = toTxnResult(responseTxn)
    return { type: 'txn', succeeded, responses, revision, header }
  }
  throw new ConclaveError('internal', 'The server returned no result for an operation.')
}
