/** The client's key-value service. */

import type { Calls, Streams } from '../calls/calls.js'
import { checkFunction, checkTimeoutMs, toBoolean, toCount, toPositiveCount } from '../checks.js'
import { invalidArgument } from '../errors.js'
import type { TtlLeases } from '../lease/ttl-leases.js'
import type { Known } from '../options/known-names.js'
import { KV_NAMES } from '../options/names.js'
import type { RequestOptions } from '../options/request-options.js'
import { KV } from '../wire/methods.js'
import { type Bytes, toKey } from './bytes.js'
import {
  createKey,
  type GuardedResult,
  replaceKey,
  type UpdateResult,
  updateKey,
} from './guarded-writes.js'
import { toKeyText } from './key-text.js'
import { type KeyValue, toKeyValue } from './key-value.js'
import { type Range, toRange, toRangeOrPrefix } from './range.js'
import { type PagesOptions, type PiecesOptions, RangeCursor } from './range-cursor.js'
import { RangeReader, readPages } from './range-pieces.js'
import {
  checkOptions,
  checkSignalAndMetadata,
  checkTtlSeconds,
  pickRequestOptions,
} from './request-checks.js'
import {
  createDeleteRequest,
  createPutRequest,
  createRangeRequest,
  type DeleteOptions,
  type DeleteResult,
  type GuardedOptions,
  type PutOptions,
  type PutResult,
  type RangeOptions,
  type RangeResult,
  type ReadOptions,
  type TtlOptions,
  toDeleteResult,
  toPutResult,
  toRangeResult,
  type UpdateOptions,
} from './requests.js'
import { TypedKv } from './typed-kv.js'
import { type UpdateClient, UpdateTurn } from './update-turn.js'
import type { ValueCodec } from './value-codec.js'

const EMPTY_BYTES = new Uint8Array(0)

/** What all namespaces of a client share, and the prefix of this one. */
interface Root {
  /** Stands for the client in the lines of updates. */
  readonly connection: UpdateClient
  /** For keys with a TTL. */
  readonly leases: TtlLeases
  readonly prefix: string
}

/** Default number of keys per page. */
const PAGE_SIZE = 1_000

/**
 * Reads and writes key-value pairs.
 *
 * Calls with invalid arguments fail with `invalid-argument` before anything is sent. Do not modify
 * a byte array that you pass to a call until the call has finished.
 *
 * @example
 * await client.kv.put('config/color', 'green')
 * const kv = await client.kv.get('config/color')
 * console.log(kv?.text(), kv?.modRevision)
 * const { kvs } = await client.kv.getAll('config/')
 */
export class KvClient {
  readonly #calls: Calls
  readonly #reader: RangeReader
  readonly #root: Root | undefined

  /** @internal Created by the client. Without `streams`, large ranges are read in pages. */
  constructor(calls: Calls, streams?: Streams, root?: Root) {
    this.#root = root
    this.#calls = calls
    this.#reader = new RangeReader(calls, streams)
  }

  /**
   * Reads a key, or returns null if it does not exist. The read is linearizable unless
   * `serializable` is set.
   *
   * @throws {ConclaveError} `compacted`, `future-revision`, `unavailable`.
   */
  async get(key: Bytes, options: RequestOptions & ReadOptions = {}): Promise<KeyValue | null> {
    checkOptions(options, KV_NAMES.read, 'kv.get()')
    const request = createRangeRequest({ key: toKey(key), rangeEnd: EMPTY_BYTES }, options)
    const response = await this.#calls.call(KV.range, request, 'read', options)
    return toKeyValue(response.kvs[0])
  }

  /**
   * Reads all keys in a range in one response. For large ranges, set a `limit`, or use
   * {@link pages} or {@link stream}.
   *
   * The response has up to 2 GiB, and the client's later calls on the pipeline wait for it. If the
   * call times out or is aborted, the client reopens the pipeline to cancel it, unless a read that
   * precedes a write is also pending.
   *
   * @param range a key prefix, or a range.
   */
  async getAll(
    range: Bytes | Range,
    options: RequestOptions & RangeOptions = {},
  ): Promise<RangeResult> {
    checkOptions(options, KV_NAMES.range, 'kv.getAll()')
    const request = createRangeRequest(toRangeOrPrefix(range), options)
    return toRangeResult(await this.#calls.call(KV.range, request, 'read', options))
  }

  /**
   * Reads a range page by page, all at the same revision: the given one, or else the revision of
   * the first page. Every page has that `revision`, and the `count` of the whole range. To continue
   * with later changes, watch from `revision + 1`.
   *
   * @param range a key prefix, or a range.
   * @param options.timeoutMs time limit per page.
   * @throws {ConclaveError} `compacted`: the revision was compacted during the iteration.
   *   `invalid-argument` is thrown by the call itself.
   * @example
   * for await (const { kvs } of client.kv.pages('log/', { pageSize: 100 }))
   *   console.log(kvs.length)
   */
  pages(
    range: Bytes | Range,
    options: RequestOptions & PagesOptions = {},
  ): AsyncGenerator<RangeResult, void, undefined> {
    checkPieces(options, KV_NAMES.pages, 'kv.pages()')
    const { pageSize = PAGE_SIZE } = options
    toPositiveCount(pageSize, 'pageSize')
    const cursor = new RangeCursor(toRangeOrPrefix(range), options)
    return readPages(this.#calls, cursor, pageSize, pickRequestOptions(options))
  }

  /**
   * Reads a range of any size key by key, at a single revision. Holds about one megabyte at a time,
   * and makes the server wait if the reader is slow.
   *
   * Uses `RangeStream` if the server supports it (conclave, and etcd from 3.7 on), and pages
   * otherwise.
   *
   * Leaving the loop or aborting the signal also ends the read on the server. In descending order,
   * each page costs the server as much as reading the whole range.
   *
   * @param range a key prefix, or a range.
   * @param options.timeoutMs time limit for each response.
   * @throws {ConclaveError} the same codes as {@link pages}.
   * @example
   * for await (const kv of client.kv.stream('log/')) console.log(kv.keyString)
   */
  stream(
    range: Bytes | Range,
    options: RequestOptions & PiecesOptions = {},
  ): AsyncGenerator<KeyValue, void, undefined> {
    checkPieces(options, KV_NAMES.range, 'kv.stream()')
    return this.#reader.read(
      new RangeCursor(toRangeOrPrefix(range), options),
      pickRequestOptions(options),
    )
  }

  /** Counts the keys in a range. A string or byte array is a key prefix. */
  async count(range: Bytes | Range, options: RequestOptions & ReadOptions = {}): Promise<number> {
    checkOptions(options, KV_NAMES.read, 'kv.count()')
    const { revision, serializable } = options
    const request = createRangeRequest(toRangeOrPrefix(range), { countOnly: true })
    request.revision = toCount(revision, 'revision')
    request.serializable = toBoolean(serializable, 'serializable')
    return (await this.#calls.call(KV.range, request, 'read', options)).count
  }

  /**
   * Puts a key. Without `lease` or `ttlSeconds`, the key has no lease afterwards, even if it had one.
   *
   * @throws {ConclaveError} `lease-not-found`, `no-space`, `request-too-large`, `outcome-unknown`.
   */
  async put(
    key: Bytes,
    value: Bytes,
    options: RequestOptions & PutOptions & TtlOptions = {},
  ): Promise<PutResult> {
    checkOptions(options, KV_NAMES.put, 'kv.put()')
    const request = createPutRequest(key, value, options)
    if (options.ttlSeconds === undefined)
      return toPutResult(await this.#calls.call(KV.put, request, 'write', options))
    const put = (lease: bigint, rest: RequestOptions) =>
      this.#calls.call(KV.put, { ...request, lease }, 'write', rest)
    return toPutResult(await this.#writeWithTtl(key, options, put))
  }

  /** Deletes a key, or all keys in a range. A string or byte array is a single key. */
  async delete(
    keyOrRange: Bytes | Range,
    options: RequestOptions & DeleteOptions = {},
  ): Promise<DeleteResult> {
    checkOptions(options, KV_NAMES.delete, 'kv.delete()')
    const request = createDeleteRequest(toRange(keyOrRange), options)
    return toDeleteResult(await this.#calls.call(KV.deleteRange, request, 'write', options))
  }

  /**
   * Puts a key if it does not exist. Otherwise returns the existing key-value pair.
   *
   * @throws {ConclaveError} the same codes as {@link put}.
   * @example
   * const made = await client.kv.create('leader', 'me')
   * if (!made.succeeded) console.log(made.existing.text())
   */
  async create(
    key: Bytes,
    value: Bytes,
    options: RequestOptions & GuardedOptions & TtlOptions = {},
  ): Promise<GuardedResult<KeyValue>> {
    checkOptions(options, KV_NAMES.create, 'kv.create()')
    if (options.ttlSeconds === undefined) return createKey(this.#calls, key, value, options)
    return this.#writeWithTtl(key, options, (lease, rest) =>
      createKey(this.#calls, key, value, { ...rest, lease }),
    )
  }

  /**
   * Puts a key if it has not changed since it was read. Otherwise returns the current key-value
   * pair. The key keeps its lease unless `lease` is set.
   *
   * @param modRevision `modRevision` of the key-value pair that was read.
   * @throws {ConclaveError} the same codes as {@link put}.
   */
  async replace(
    key: Bytes,
    value: Bytes,
    modRevision: number,
    options: RequestOptions & GuardedOptions = {},
  ): Promise<GuardedResult<KeyValue | null>> {
    checkOptions(options, KV_NAMES.guarded, 'kv.replace()')
    return replaceKey(this.#calls, key, value, modRevision, options)
  }

  /**
   * Reads a key, calls a function with the key-value pair, and puts the value that the function
   * returns. Starts over if the key has changed in the meantime. The key keeps its lease unless
   * `lease` is set.
   *
   * The calls of one client for one key take turns, and wait at most a second for a slow one.
   *
   * Does not retry after `outcome-unknown`: read the key to find out whether it was changed.
   *
   * @param change receives the current key-value pair, or null, and returns the new value, or
   *   undefined to leave the key unchanged. May be called several times.
   * @param options.timeoutMs time limit for the whole call, including its turn and `change`. Without
   *   it, the call fails when the cluster has not responded for the client's `timeoutMs`.
   * @throws {ConclaveError} `conflict` after too many attempts, and the same codes as {@link put}.
   * @example
   * await client.kv.update('visits', (kv) => String(Number(kv?.text() ?? 0) + 1))
   */
  async update(
    key: Bytes,
    change: (current: KeyValue | null) => Bytes | undefined | Promise<Bytes | undefined>,
    options: RequestOptions & UpdateOptions = {},
  ): Promise<UpdateResult> {
    checkOptions(options, KV_NAMES.update, 'kv.update()')
    checkFunction(change, 'change')
    const read = (request: RequestOptions) => this.get(key, request)
    checkSignalAndMetadata(options)
    if (options.attemptsMax !== undefined)
      toPositiveCount(options.attemptsMax, 'number of attempts')
    const keyText = toKeyText(toKey(key))
    const { connection, prefix } = this.#root!
    const turn = new UpdateTurn(connection, prefix + keyText, options)
    return updateKey(this.#calls, turn, read, key, change, options).finally(() => turn.end())
  }

  /**
   * Compacts the history before a revision. After that, reads and watches that ask for an earlier
   * revision fail with `compacted`.
   *
   * @param options.physical whether to wait until the space has been freed. Default false.
   */
  async compact(
    revision: number,
    options: RequestOptions & { readonly physical?: boolean | undefined } = {},
  ): Promise<void> {
    toPositiveCount(revision, 'revision')
    checkOptions(options, KV_NAMES.compact, 'kv.compact()')
    const request = { revision, physical: toBoolean(options.physical, 'physical') }
    await this.#calls.call(KV.compact, request, 'write', options)
  }

  /**
   * Returns a view of this service that encodes and decodes values with a codec, such as
   * {@link json}.
   *
   * @example
   * const limits = client.kv.withCodec(json<{ perSecond: number }>())
   * await limits.put('limits/api', { perSecond: 100 })
   * console.log((await limits.get('limits/api'))?.value.perSecond)
   */
  withCodec<Out, In = Out>(codec: ValueCodec<Out, In>): TypedKv<Out, In> {
    return new TypedKv(this, codec)
  }

  #writeWithTtl<T>(
    key: Bytes,
    options: RequestOptions & PutOptions & TtlOptions,
    write: (lease: bigint, options: RequestOptions) => Promise<T>,
  ): Promise<T> {
    const ttlMs = 1_000 * checkTtlSeconds(options.ttlSeconds!, 'ttlSeconds')
    if (options.lease !== undefined || options.ignoreLease)
      throw invalidArgument(
        'A key has one lease. Pass only one of ttlSeconds, lease and ignoreLease.',
      )
    const { leases, prefix } = this.#root!
    return leases.write(prefix + toKeyText(toKey(key)), ttlMs, options, write)
  }
}

/**
 * Checks the options for `pages` and `stream`, so that the call itself throws, not the first read.
 * @throws {ConclaveError} `invalid-argument`.
 */
function checkPieces(options: RequestOptions, known: Known<string>, call: string): void {
  checkOptions(options, known, call)
  checkSignalAndMetadata(options)
  if (options.timeoutMs !== undefined) checkTimeoutMs(options.timeoutMs, 'timeoutMs')
}
