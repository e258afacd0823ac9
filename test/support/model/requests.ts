/** Creates requests for tests from text and the relevant fields. */

import type { Init } from '../../../client/wire/codec.js'
import {
  Compare,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from '../../../client/wire/generated/rpc.js'

/** Converts a latin1 text to bytes. */
export function bytesOf(text: string): Uint8Array {
  return Uint8Array.from(Buffer.from(text, 'latin1'))
}

/** Creates a put. */
export function put(key: string, value: string, more: Init<PutRequest> = {}): PutRequest {
  return PutRequest.create({ key: bytesOf(key), value: bytesOf(value), ...more })
}

/**
 * Creates a range request for `[key, end)` with etcd's semantics: '' for a single key, '\0' for all
 * keys at or after `key`.
 */
export function range(key: string, end = '', more: Init<RangeRequest> = {}): RangeRequest {
  return RangeRequest.create({ key: bytesOf(key), rangeEnd: bytesOf(end), ...more })
}

/** Creates a deletion of `[key, end)`. */
export function del(
  key: string,
  end = '',
  more: Init<DeleteRangeRequest> = {},
): DeleteRangeRequest {
  return DeleteRangeRequest.create({ key: bytesOf(key), rangeEnd: bytesOf(end), ...more })
}

/** Creates a transaction with operations from {@link op}. */
export function txn(
  compare: readonly Compare[],
  success: readonly RequestOp[],
  failure: readonly RequestOp[] = [],
): TxnRequest {
  return {
    ...TxnRequest.create(),
    compare: [...compare],
    success: [...success],
    failure: [...failure],
  }
}

/** Creates a compare of `key`. */
export function compare(key: string, more: Init<Compare>): Compare {
  return Compare.create({ key: bytesOf(key), ...more })
}

/** Wraps a request as an operation in a transaction. */
export const op = {
  put: (...args: Parameters<typeof put>) => RequestOp.create({ requestPut: put(...args) }),
  range: (...args: Parameters<typeof range>) => RequestOp.create({ requestRange: range(...args) }),
  del: (...args: Parameters<typeof del>) => RequestOp.create({ requestDeleteRange: del(...args) }),
  txn: (...args: Parameters<typeof txn>) => {
    return { ...RequestOp.create(), requestTxn: txn(...args) }
  },
}
