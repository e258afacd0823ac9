/** Reads a range in parts, all of them at one revision. */

import type { Calls } from '../calls/calls.js'
import { describeValue } from '../describe-value.js'
import { ConclaveError, invalidArgument } from '../errors.js'
import type { RequestOptions } from '../options/request-options.js'
import type { Init } from '../wire/codec.js'
import { type RangeRequest, SortOrder } from '../wire/generated/rpc.js'
import { KV } from '../wire/methods.js'
import type { KeyValue } from './key-value.js'
import type { WireRange } from './range.js'
import {
  createRangeRequest,
  type RangeOptions,
  type RangeResult,
  toRangeResult,
} from './requests.js'

/** Options for reading a range in parts, ordered by key. */
export type PiecesOptions = Omit<RangeOptions, 'sort' | 'countOnly'>

/** Options for `kv.pages`. */
export interface PagesOptions extends PiecesOptions {
  /** Keys per page. Default 1000. */
  readonly pageSize?: number | undefined
}

/**
 * Position in a range that is read in parts. All parts are read at the requested revision, or else
 * at the revision of the first response.
 */
export class RangeCursor {
  /** Request for the remaining keys. */
  readonly #rest: Init<RangeRequest>
  readonly #isDescending: boolean
  /** How many more keys may be read; infinite if the caller set no limit. */
  #keysLeft: number
  /** Whether the revision comes from the first response, not from the caller. */
  #isRevisionPinned = false
  #count: number | undefined
  #hasMore = true

  /** @throws {ConclaveError} `invalid-argument`. */
  constructor(range: WireRange, options: PiecesOptions) {
    const { sort = 'key', countOnly } = options as RangeOptions
    if (sort !== 'key')
      throw invalidArgument(
        `Pages and streams are sorted by key; the sort must not be ${describeValue(sort)}.`,
      )
    if (countOnly)
      throw invalidArgument('Pages and streams do not support countOnly. Call kv.count() instead.')
    this.#rest = createRangeRequest(range, options)
    this.#isDescending = this.#rest.sortOrder === SortOrder.DESCEND
    this.#keysLeft = this.#rest.limit || Number.POSITIVE_INFINITY
  }

  /** Whether there are more keys to read. */
  get hasMore(): boolean {
    return this.#hasMore && this.#keysLeft > 0
  }

  /**
   * Whether the gRPC method `RangeStream` can read the remaining keys. In etcd, it supports neither
   * descending order nor revision filters.
   */
  get isStreamable(): boolean {
    const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = this.#rest
    const filtered = minModRevision || maxModRevision || minCreateRevision || maxCreateRevision
    return !this.#isDescending && !filtered
  }

  /** Creates a request for at most `keysMax` of the remaining keys. */
  createRequest(keysMax: number): Init<RangeRequest> {
    const limit = Math.min(keysMax, this.#keysLeft)
    const request = { ...this.#rest }
    request.limit = limit === Number.POSITIVE_INFINITY ? 0 : limit
    return request
  }

  /** Reads the next page. `count` and `revision` refer to the whole range. */
  async readPage(calls: Calls, keysMax: number, options: RequestOptions): Promise<RangeResult> {
    const response = await this.#read(calls, this.createRequest(keysMax), options)
    const { kvs, more, count, header } = toRangeResult(response)
    if (!this.#rest.revision) {
      this.#rest.revision = header.revision
      this.#isRevisionPinned = true
    }
    this.#count ??= count
    this.advance(kvs, more)
    return { kvs, more, count: this.#count, revision: this.#rest.revision ?? 0, header }
  }

  /** Advances past keys that have been read. @param more whether more keys follow. */
  advance(kvs: readonly KeyValue[], more: boolean): void {
    this.#hasMore = more
    this.#keysLeft -= kvs.length
    const last = kvs[kvs.length - 1]
    if (last === undefined) return
    if (this.#isDescending) this.#rest.rangeEnd = last.key
    else this.#rest.key = nextKey(last.key)
  }

  /**
   * Returns the error to throw for a failed read. If the caller did not choose the revision, the
   * message of a `compacted` error explains which one was read.
   */
  toReadError(error: unknown): unknown {
    if (!this.#isRevisionPinned || !(error instanceof ConclaveError) || error.code !== 'compacted')
      return error
    const { etcd, compactRevision } = error
    return new ConclaveError(
      'compacted',
      `Revision ${this.#rest.revision} of this iteration was compacted. Start again, and read faster or compact less often.`,
      { cause: error, compactRevision, ...(etcd && { etcd }) },
    )
  }

  async #read(calls: Calls, request: Init<RangeRequest>, options: RequestOptions) {
    try {
      return await calls.call(KV.range, request, 'read', options)
    } catch (error) {
      // A serializable read may reach a member that has not caught up with the revision of the
      // first response. The client then retries it as a linearizable read.
      const isBehind = error instanceof ConclaveError && error.code === 'future-revision'
      if (!isBehind || !this.#isRevisionPinned || !request.serializable)
        throw this.toReadError(error)
    }
    try {
      return await calls.call(KV.range, { ...request, serializable: false }, 'read', options)
    } catch (error) {
      throw this.toReadError(error)
    }
  }
}

/** Returns the next possible key: the same bytes, followed by a zero byte. */
function nextKey(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1)
  next.set(key)
  return next
}
