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
import { selectRanges } from '../state/kv/txn.js'

/** Number of the field `responses` in TxnResponse. */
const RESPONSES_FIELD = 3
/** Number of the field `response_range` in ResponseOp. */
const RESPONSE_RANGE_FIELD = 1

/** The result of a read-only transaction. */
export interface EncodedTxn {
  readonly revision: number
  readonly succeeded: boolean
  readonly ranges: readonly EncodedRange[]
}

/** Whether a read-only transaction can run at a revision without yielding to the event loop. */
export function isSmallTxn(store: Store, request: TxnRequest, revision: number): boolean {
  const countKeys = (ops: readonly RequestOp[]) =>
    ops.reduce((sum, op) => sum + countRangeKeys(store, op.requestRange!, revision), 0)
  let keys = Math.max(countKeys(request.success), countKeys(request.failure))
  for (const { key, rangeEnd } of request.compare)
    if (rangeEnd.length > 0)
      keys += store.countKeysToRead(toInterval(key, rangeEnd), revision, Number.POSITIVE_INFINITY)
  return store.fitsInSlice(keys)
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
  return { revision, succeeded: selected.succeeded, ranges }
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
  { revision, succeeded, ranges }: EncodedTxn,
  header?: Init<ResponseHeader>,
): Uint8Array[] {
  const responses = ranges.flatMap((range) =>
    toField(RESPONSES_FIELD, toField(RESPONSE_RANGE_FIELD, toRangePieces(range, { revision }))),
  )
  return [encodeBytes(TxnResponse, { header, succeeded }), ...responses]
}
