/**
 * Limits the memory that the response to a write takes. Every member builds that response, again
 * after a restart, so one that exhausted the heap would stop the cluster for good.
 */

import type { Init } from '../../../client/wire/codec.js'
import type { KeyValue } from '../../../client/wire/generated/kv.js'
import type { ResponseOp } from '../../../client/wire/generated/rpc.js'
import { RANGE_RESPONSE_BYTES_MAX, SESSION_ANSWERS_BYTES_MAX } from '../../config/limits.js'
import { KvList } from './kv-list.js'

/** Minimum size of an encoded key-value pair without its key and value: lengths, tags, revisions. */
const KV_OVERHEAD_BYTES = 10
/** Memory of a key-value pair in a {@link KvList}, without its key and value. */
const LISTED_KV_BYTES = 128
/** Number of key-value pairs in one response that stay ordinary objects. */
const PLAIN_KVS = 4096
/** A response of this size is encoded with `encodeLarge`. */
export const LARGE_RESPONSE_BYTES = 64 * 1024

/**
 * Fields of the responses to applied commands. The revision in the header becomes the revision of
 * a pipeline's answer.
 */
export interface AnyResponse {
  readonly header?: { readonly revision?: number | undefined } | undefined
  readonly prevKv?: Init<KeyValue> | undefined
  readonly prevKvs?: readonly Init<KeyValue>[] | undefined
  readonly kvs?: readonly Init<KeyValue>[] | undefined
  readonly responses?: readonly Init<ResponseOp>[] | undefined
  /** Set if ranges are missing, because the {@link ResponseBudget} was spent. */
  readonly isIncomplete?: boolean
}

/**
 * The memory for one response. It differs between members, so it is spent only once the response is
 * also too large for a pipeline to keep: all members then keep the same error in its place.
 */
export class ResponseBudget {
  readonly #bytesMax: number
  #kvs = 0
  #encodedBytes = 0

  /** @param heapQuotaBytes the member's heap quota, of which a response may take half. */
  constructor(heapQuotaBytes = Number.POSITIVE_INFINITY) {
    this.#bytesMax = Math.min(heapQuotaBytes / 2, RANGE_RESPONSE_BYTES_MAX)
  }

  /** Whether ranges must stop reading. */
  get isSpent(): boolean {
    const bytes = this.#encodedBytes
    return bytes > SESSION_ANSWERS_BYTES_MAX && bytes + this.#kvs * LISTED_KV_BYTES > this.#bytesMax
  }

  /** Creates the list for one operation. */
  createList(): KvList {
    return new KvList(Math.max(0, PLAIN_KVS - this.#kvs))
  }

  /** Adds a key-value pair to a list, and counts it. */
  add(list: KvList, kv: KeyValue): void {
    this.#kvs++
    this.#encodedBytes += KV_OVERHEAD_BYTES + kv.key.length + kv.value.length
    list.add(kv)
  }
}

/** Whether a response has too many keys for the ordinary encoder. */
export function isLargeResponse(response: AnyResponse): boolean {
  return estimateMinBytes(response, LARGE_RESPONSE_BYTES) > LARGE_RESPONSE_BYTES
}

/** Returns a lower bound on the encoded size. Stops counting above `bytesMax`. */
export function estimateMinBytes(response: AnyResponse, bytesMax: number): number {
  const { prevKv, prevKvs, kvs, responses } = response
  let bytes = 0
  for (const { key, value } of kvs ?? prevKvs ?? (prevKv ? [prevKv] : [])) {
    bytes += KV_OVERHEAD_BYTES + (key?.length ?? 0) + (value?.length ?? 0)
    if (bytes > bytesMax) break
  }
  for (const op of responses ?? []) {
    if (bytes > bytesMax) break
    const inner = op.responseRange ?? op.responsePut ?? op.responseDeleteRange ?? op.responseTxn
    if (inner) bytes += estimateMinBytes(inner, bytesMax)
  }
  return bytes
}
