/** Reads ranges that are too large for one response: in pages, or key by key. */

import type { Calls, Streams } from '../calls/calls.js'
import { createAbortError } from '../errors.js'
import type { RequestOptions } from '../options/request-options.js'
import { leavable } from '../watch/iteration.js'
import { KV } from '../wire/methods.js'
import { RpcError, Status } from '../wire/status.js'
import { type KeyValue, toKeyValues } from './key-value.js'
import type { RangeCursor } from './range-cursor.js'
import type { RangeResult } from './requests.js'
import { readResponses } from './response-stream.js'

type Pieces = AsyncGenerator<readonly KeyValue[], void, undefined>

/**
 * Number of keys in the first request when a range is read key by key. Most ranges are no larger
 * than this.
 */
const FIRST_PAGE_KEYS = 32
/** Maximum number of keys per page when a range is read key by key. */
const PAGE_KEYS_MAX = 8_192
/** Page size in bytes below which the next page has twice as many keys. */
const PAGE_BYTES_LOW = 256 * 1024
/** Page size in bytes above which the next page has half as many keys. */
const PAGE_BYTES_HIGH = 1024 * 1024

/** Yields the pages of a range. */
export function readPages(
  calls: Calls,
  cursor: RangeCursor,
  pageSize: number,
  options: RequestOptions,
): AsyncGenerator<RangeResult, void, undefined> {
  async function* pages(signal: AbortSignal): AsyncGenerator<RangeResult, void, undefined> {
    do yield await cursor.readPage(calls, pageSize, { ...options, signal })
    while (cursor.hasMore)
  }
  return leavable(options.signal, pages)
}

/**
 * Reads ranges key by key: a first page, then `RangeStream`. If the server does not support
 * `RangeStream`, or the stream fails, the next keys are read as another page. That request is
 * retried on other members, so reading fails only if no member responds.
 */
export class RangeReader {
  readonly #calls: Calls
  readonly #streams: Streams | undefined
  /** False once a server has responded that it does not support `RangeStream`. */
  #isRangeStreamOffered = true

  /** @param streams if undefined, all keys are read in pages. */
  constructor(calls: Calls, streams: Streams | undefined) {
    this.#calls = calls
    this.#streams = streams
  }

  /** Yields the keys of a range. Holds only one page or stream message at a time. */
  read(cursor: RangeCursor, options: RequestOptions): AsyncGenerator<KeyValue, void, undefined> {
    return leavable(options.signal, (signal) => this.#readKeys(cursor, { ...options, signal }))
  }

  async *#readKeys(
    cursor: RangeCursor,
    options: RequestOptions,
  ): AsyncGenerator<KeyValue, void, undefined> {
    const { signal } = options
    for await (const piece of this.#readPieces(cursor, options)) {
      for (const kv of piece) {
        if (signal?.aborted) throw createAbortError(signal.reason)
        yield kv
      }
    }
  }

  async *#readPieces(cursor: RangeCursor, options: RequestOptions): Pieces {
    for (let keys = FIRST_PAGE_KEYS; ;) {
      const { kvs } = await cursor.readPage(this.#calls, keys, options)
      yield kvs
      keys = nextPageSize(keys, kvs)
      if (cursor.hasMore && this.#isRangeStreamOffered && cursor.isStreamable)
        yield* this.#readStream(cursor, options)
      if (!cursor.hasMore) return
    }
  }

  /**
   * Yields the keys from a stream, until it ends or fails. The cursor then knows where to continue.
   */
  async *#readStream(cursor: RangeCursor, options: RequestOptions): Pieces {
    if (this.#streams === undefined) return
    const { clock, timeoutMs } = this.#streams
    const { signal, metadata } = options
    const stream = this.#streams.stream(KV.rangeStream, { signal, metadata })
    const pieces = readResponses(stream, cursor.createRequest(Number.POSITIVE_INFINITY), {
      clock,
      silenceMs: options.timeoutMs ?? timeoutMs,
    })
    try {
      for await (const { rangeResponse } of pieces) {
        const kvs = toKeyValues(rangeResponse?.kvs ?? [])
        cursor.advance(kvs, true)
        yield kvs
      }
      cursor.advance([], false)
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
      if (error.code === Status.UNIMPLEMENTED) this.#isRangeStreamOffered = false
    }
  }
}

/** Returns the number of keys for the next page. Aims at pages of 256 KiB to 1 MiB. */
export function nextPageSize(keys: number, kvs: readonly KeyValue[]): number {
  let bytes = 0
  for (const { key, value } of kvs) bytes += key.length + value.length
  if (bytes > PAGE_BYTES_HIGH) return Math.max(1, keys >> 1)
  return bytes < PAGE_BYTES_LOW ? Math.min(PAGE_KEYS_MAX, keys * 2) : keys
}
