/**
 * Calls to the etcd API and their outcomes, as used by the call generator, the model of the store,
 * and the tests that compare servers with the model.
 */

import type { EtcdErrorName } from '../../../client/wire/etcd-errors.js'
import type {
  CompactionRequest,
  CompactionResponse,
  DeleteRangeRequest,
  DeleteRangeResponse,
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseRevokeRequest,
  LeaseRevokeResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  TxnRequest,
  TxnResponse,
} from '../../../client/wire/generated/rpc.js'

/** Request and response by kind of call. */
export interface Calls {
  range: [RangeRequest, RangeResponse]
  put: [PutRequest, PutResponse]
  deleteRange: [DeleteRangeRequest, DeleteRangeResponse]
  txn: [TxnRequest, TxnResponse]
  compaction: [CompactionRequest, CompactionResponse]
  leaseGrant: [LeaseGrantRequest, LeaseGrantResponse]
  leaseRevoke: [LeaseRevokeRequest, LeaseRevokeResponse]
}
/** Kinds of calls. */
export type CallKind = keyof Calls

/** A call. */
export type Call = {
  [Kind in CallKind]: { readonly kind: Kind; readonly request: Calls[Kind][0] }
}[CallKind]

/** Outcome of a call. The response header contains only the revision. */
export type Outcome<Response = Calls[CallKind][1]> =
  | { readonly ok: true; readonly response: Response }
  | { readonly ok: false; readonly error: EtcdErrorName }

/** Thrown by the model for a rejected call; converted to `{ ok: false, error }`. */
export class Rejection extends Error {
  override readonly name = 'Rejection'

  constructor(readonly error: EtcdErrorName) {
    super(error)
  }
}
