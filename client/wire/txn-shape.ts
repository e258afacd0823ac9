/** What the client and the server must agree on about a transaction: whether it writes, and its depth. */

import type { Init } from './codec.js'
import type { RequestOp, TxnRequest } from './generated/rpc.js'

/**
 * Upper bound on the levels of nested transactions. The default `--max-txn-ops` allows half as
 * many, and the codec about twice as many.
 */
export const TXN_DEPTH_MAX = 256

/** Whether a transaction has only ranges, in all branches and at any depth. It needs no log entry. */
export function isReadOnly({ success = [], failure = [] }: Init<TxnRequest>): boolean {
  return success.every(isRead) && failure.every(isRead)
}

function isRead({ requestRange, requestTxn }: Init<RequestOp>): boolean {
  return requestRange !== undefined || (requestTxn !== undefined && isReadOnly(requestTxn))
}

/** Whether a transaction has more than this number of levels below it. Looks no deeper than that. */
export function isDeeperThan(
  { success = [], failure = [] }: Init<TxnRequest>,
  levels: number,
): boolean {
  const isTooDeep = ({ requestTxn }: Init<RequestOp>) =>
    requestTxn !== undefined && (levels === 0 || isDeeperThan(requestTxn, levels - 1))
  return success.some(isTooDeep) || failure.some(isTooDeep)
}
