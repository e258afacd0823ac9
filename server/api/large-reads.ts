/** Runs large read-only transactions in slices, and encodes the responses to large reads in pieces. */

import { encodeBytes, type Init } from '../../client/wire/codec.js'
import { countBytes, toField } from '../../client/wire/encoded-message.js'
import {
  RangeResponse,
  type RequestOp,
  type ResponseHeader,
  type TxnRequest,
  TxnResponse,
} from '../../client/wire/generated/rpc.js'
import { RANGE_RESPONSE_BYTES_MAX } from '../config/limits.js'
import type { Member } from '../member/member.js'
import { responseTooLarge } from '../mvcc/encoded-kvs.js'
import { toInterval } from '../mvcc/interval.js'
import { countRangeKeys, type EncodedRange, encodeRange } from '../mvcc/large-range.js'
import { SLICE_BYTES } from '../mvcc/slices.js'
import { runInTurns } from '../mvcc/steps.js'
import type { Store } from '../mvcc/store.js'
import { storeAt } from '../mvcc/store-at.js'
import type { StoreView } from '../mvcc/store-view.js'
import { type ExecutionPath, isOperation, selectRanges } from '../state/kv/txn.js'

/** Number of the field `responses` in TxnResponse. */
const RESPONSES_FIELD = 3
/** Numbers of the fields `response_range` and `response_txn` in ResponseOp. */
const RESPONSE_RANGE_FIELD = 1
const RESPONSE_TXN_FIELD = 4

/** The result of a read-only transaction. */
export interface EncodedTxn {
  readonly revision: number
  readonly path: ExecutionPath
  /** The results of all ranges of the path, in order. */
  readonly ranges: readonly EncodedRange[]
}

/** Whether a read-only transaction can run at a revision without yielding to the event loop. */
export function isSmallTxn(store: Store, request: TxnRequest, revision: number): boolean {
  return store.fitsInSlice(countTxnKeys(store, request, revision))
}

function countTxnKeys(store: Store, request: TxnRequest, revision: number): number {
  const addKeys = (sum: number, { requestRange, requestTxn }: RequestOp) =>
    sum +
    (requestRange
      ? countRangeKeys(store, requestRange, revision)
      : countTxnKeys(store, requestTxn!, revision))
  let keys = Math.max(request.success.reduce(addKeys, 0), request.failure.reduce(addKeys, 0))
  for (const { key, rangeEnd } of request.compare)
    if (rangeEnd.length > 0)
      keys += store.countKeysToRead(toInterval(key, rangeEnd), revision, Number.POSITIVE_INFINITY)
  return keys
}

/**
 * Runs a read-only transaction at the revision of a view.
 *
 * @param signal returns the signal that cancels the read.
 * @throws {RpcError} compacted, futureRev; if the response is too large; same as `view.pause`.
 */
export async function readLargeTxn(
  { machine: { store }, monitor }: Member,
  view: StoreView,
  request: TxnRequest,
  signal: () => AbortSignal,
): Promise<EncodedTxn> {
  const { revision } = view
  const steps = selectRanges(storeAt(store, revision), request, store.sliceRecords)
  const selected = await runInTurns(steps, () => view.pause())
  const ranges: EncodedRange[] = []
  let totalBytes = 0
  let slice = { bytes: 0, keys: 0 }
  for (const range of selected.ranges) {
    if (slice.bytes >= SLICE_BYTES || slice.keys >= store.sliceRecords) {
      await view.pause()
      slice = { bytes: 0, keys: 0 }
    }
    const ownView = range.revision > 0 ? store.view(range.revision, signal) : undefined
    const encoded = await encodeRange(ownView ?? view, range).finally(() => ownView?.close())
    const bytes = countBytes(encoded.pieces)
    totalBytes += bytes
    if (totalBytes > RANGE_RESPONSE_BYTES_MAX) throw responseTooLarge.error()
    slice.bytes += bytes
    slice.keys += encoded.count
    ranges.push(encoded)
  }
  monitor.store.txns++
  monitor.store.ranges += ranges.length
  return { revision, path: selected.path, ranges }
}

/** Returns the pieces of an encoded RangeResponse. */
export function toRangePieces(
  { pieces, ...totals }: EncodedRange,
  header?: Init<ResponseHeader>,
): Uint8Array[] {
  return [encodeBytes(RangeResponse, { header }), ...pieces, encodeBytes(RangeResponse, totals)]
}

/** Returns the pieces of an encoded TxnResponse. */
export function toTxnPieces(
  { revision, path, ranges }: EncodedTxn,
  header?: Init<ResponseHeader>,
): Uint8Array[] {
  let next = 0
  const encodeStep = (step: RequestOp | ExecutionPath) =>
    isOperation(step)
      ? toField(RESPONSE_RANGE_FIELD, toRangePieces(ranges[next++]!, { revision }))
      : toField(RESPONSE_TXN_FIELD, encodePath(step, {}))
  const encodePath = (
    { succeeded, steps }: ExecutionPath,
    header: Init<ResponseHeader> | undefined,
  ): Uint8Array[] => [
    encodeBytes(TxnResponse, { header, succeeded }),
    ...steps.flatMap((step) => toField(RESPONSES_FIELD, encodeStep(step))),
  ]
  return encodePath(path, header)
}
