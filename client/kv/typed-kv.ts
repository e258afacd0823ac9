/** A view of the key-value service that encodes and decodes values. */

import { checkFunction } from '../checks.js'
import { describeValue } from '../describe-value.js'
import { invalidArgument } from '../errors.js'
import type { RequestOptions } from '../options/request-options.js'
import { Iteration } from '../watch/iteration.js'
import type { Bytes } from './bytes.js'
import { encodeChange, listOpaqueParts } from './encode-change.js'
import type { GuardedResult, UpdateResult } from './guarded-writes.js'
import type { KeyValue } from './key-value.js'
import type { Range } from './range.js'
import type { PagesOptions, PiecesOptions } from './range-cursor.js'
import { checkOptionsObject } from './request-checks.js'
import type {
  DeleteOptions,
  DeleteResult,
  GuardedOptions,
  PutOptions,
  PutResult,
  RangeOptions,
  RangeResult,
  ReadOptions,
  TtlOptions,
  UpdateOptions,
} from './requests.js'
import { encodeValue, isJsonCodec, type ValueCodec } from './value-codec.js'

/** The calls of `KvClient` that a view uses. */
interface UntypedKv {
  get(key: Bytes, options?: ReadOptions): Promise<KeyValue | null>
  getAll(range: Bytes | Range, options?: RangeOptions): Promise<RangeResult>
  pages(range: Bytes | Range, options?: PagesOptions): AsyncGenerator<RangeResult, void, undefined>
  stream(range: Bytes | Range, options?: PiecesOptions): AsyncGenerator<KeyValue, void, undefined>
  count(range: Bytes | Range, options?: ReadOptions): Promise<number>
  put(key: Bytes, value: Bytes, options?: PutOptions): Promise<PutResult>
  delete(keyOrRange: Bytes | Range, options?: DeleteOptions): Promise<DeleteResult>
  create(key: Bytes, value: Bytes, options?: GuardedOptions): Promise<GuardedResult<KeyValue>>
  replace(
    key: Bytes,
    value: Bytes,
    modRevision: number,
    options?: GuardedOptions,
  ): Promise<GuardedResult<KeyValue | null>>
  update(
    key: Bytes,
    change: (current: KeyValue | null) => Promise<Bytes | undefined>,
    options?: UpdateOptions,
  ): Promise<UpdateResult>
}

/**
 * Key-value pair with a decoded value.
 *
 * @example
 * const limits = client.kv.withCodec(json<{ perSecond: number }>())
 * const limit = await limits.get('limits/api')
 * if (limit !== null) console.log(limit.value.perSecond, limit.raw.modRevision)
 */
export class TypedKeyValue<T> {
  /** Undecoded key-value pair. */
  readonly raw: KeyValue
  readonly #codec: ValueCodec<T, never>
  #decoded: { readonly value: T } | undefined

  /** @internal Created by {@link TypedKv}. */
  constructor(raw: KeyValue, codec: ValueCodec<T, never>) {
    this.raw = raw
    this.#codec = codec
  }

  /**
   * Decoded value.
   *
   * @throws {ConclaveError} `invalid-value`, but only for a previous value (`prev`) that a write
   *   returned. Reads decode every value before they return it.
   */
  get value(): T {
    this.#decoded ??= { value: this.raw.decode(this.#codec) }
    return this.#decoded.value
  }

  /** Returns the form for `JSON.stringify`, with the decoded value. */
  toJSON(): Record<string, unknown> {
    const { valueBase64: _, ...rest } = this.raw.toJSON()
    return { ...rest, value: this.value }
  }

  get key(): Uint8Array {
    return this.raw.key
  }

  /** The key as UTF-8. */
  get keyString(): string {
    return this.raw.keyString
  }

  /** Revision of the put that created the key. */
  get createRevision(): number {
    return this.raw.createRevision
  }

  /** Revision of the last put. */
  get modRevision(): number {
    return this.raw.modRevision
  }

  /** Number of puts since the key was created; 1 after creation. */
  get version(): number {
    return this.raw.version
  }

  /** Lease that the key is attached to; 0n for none. */
  get lease(): bigint {
    return this.raw.lease
  }
}

/** Result of a range read. */
export type TypedRangeResult<T> = Omit<RangeResult, 'kvs'> & { readonly kvs: TypedKeyValue<T>[] }
/** Result of a put. */
export type TypedPutResult<T> = Omit<PutResult, 'prev'> & { readonly prev: TypedKeyValue<T> | null }
/** Result of a delete. */
export type TypedDeleteResult<T> = Omit<DeleteResult, 'prev'> & {
  readonly prev: TypedKeyValue<T>[]
}

/** Options for reading a range, except those that omit values. */
type TypedRangeOptions = Omit<RangeOptions, 'keysOnly' | 'countOnly'>
type TypedPiecesOptions = Omit<PiecesOptions, 'keysOnly'>

/**
 * Key-value service for values of one type, created by `kv.withCodec`.
 *
 * Reads fail with `invalid-value` if a value cannot be decoded. Previous values that a write
 * returns are decoded only when they are accessed, so that a successful write does not fail because
 * of an invalid old value.
 *
 * @typeParam Out type of values that are read.
 * @typeParam In type of values that are written.
 */
export class TypedKv<Out, In = Out> {
  readonly #kv: UntypedKv
  readonly #codec: ValueCodec<Out, In>

  /** @internal Created by `kv.withCodec`. */
  constructor(kv: UntypedKv, codec: ValueCodec<Out, In>) {
    if (typeof codec?.encode !== 'function' || typeof codec.decode !== 'function')
      throw invalidArgument(
        `The codec must have the functions encode and decode, like json(), not ${describeValue(codec)}.`,
      )
    this.#kv = kv
    this.#codec = codec
  }

  /** Same as `kv.get`. */
  async get(
    key: Bytes,
    options: RequestOptions & ReadOptions = {},
  ): Promise<TypedKeyValue<Out> | null> {
    const kv = await this.#kv.get(key, options)
    return kv === null ? null : this.#decode(kv)
  }

  /** Same as `kv.getAll`. */
  async getAll(
    range: Bytes | Range,
    options: RequestOptions & TypedRangeOptions = {},
  ): Promise<TypedRangeResult<Out>> {
    assertValuesRequested(options, 'kv.getAll()')
    return this.#decodePage(await this.#kv.getAll(range, options))
  }

  /** Same as `kv.pages`. */
  pages(
    range: Bytes | Range,
    options: RequestOptions & Omit<PagesOptions, 'keysOnly'> = {},
  ): AsyncGenerator<TypedRangeResult<Out>, void, undefined> {
    assertValuesRequested(options, 'kv.pages()')
    return mapIteration(this.#kv.pages(range, options), (page) => this.#decodePage(page))
  }

  /** Same as `kv.stream`. */
  stream(
    range: Bytes | Range,
    options: RequestOptions & TypedPiecesOptions = {},
  ): AsyncGenerator<TypedKeyValue<Out>, void, undefined> {
    assertValuesRequested(options, 'kv.stream()')
    return mapIteration(this.#kv.stream(range, options), (kv) => this.#decode(kv))
  }

  /** Same as `kv.count`. Reads no values. */
  count(range: Bytes | Range, options: RequestOptions & ReadOptions = {}): Promise<number> {
    return this.#kv.count(range, options)
  }

  /** Same as `kv.put`. */
  async put(
    key: Bytes,
    value: In,
    options: RequestOptions & Omit<PutOptions, 'ignoreValue'> & TtlOptions = {},
  ): Promise<TypedPutResult<Out>> {
    const result = await this.#kv.put(key, encodeValue(this.#codec, value), options)
    const { prev } = result
    return { ...result, prev: prev && this.#toTyped(prev) }
  }

  /** Same as `kv.delete`. */
  async delete(
    keyOrRange: Bytes | Range,
    options: RequestOptions & DeleteOptions = {},
  ): Promise<TypedDeleteResult<Out>> {
    const result = await this.#kv.delete(keyOrRange, options)
    return { ...result, prev: result.prev.map((kv) => this.#toTyped(kv)) }
  }

  /** Same as `kv.create`. */
  async create(
    key: Bytes,
    value: In,
    options: RequestOptions & GuardedOptions & TtlOptions = {},
  ): Promise<GuardedResult<TypedKeyValue<Out>>> {
    const result = await this.#kv.create(key, encodeValue(this.#codec, value), options)
    return result.succeeded ? result : { ...result, existing: this.#decode(result.existing) }
  }

  /** Same as `kv.replace`. */
  async replace(
    key: Bytes,
    value: In,
    modRevision: number,
    options: RequestOptions & GuardedOptions = {},
  ): Promise<GuardedResult<TypedKeyValue<Out> | null>> {
    const bytes = encodeValue(this.#codec, value)
    const result = await this.#kv.replace(key, bytes, modRevision, options)
    if (result.succeeded) return result
    return { ...result, existing: result.existing && this.#decode(result.existing) }
  }

  /**
   * Same as `kv.update`; `change` receives the typed key-value pair. It stores what
   * {@link put} would, but keeps what a schema has left out or converted.
   *
   * @throws {ConclaveError} `invalid-value`: the stored value is invalid, or the new one would not be
   *   read back.
   * @example
   * const counters = client.kv.withCodec(json<{ n: number }>())
   * await counters.update('hits', (kv) => ({ n: (kv?.value.n ?? 0) + 1 }))
   */
  async update(
    key: Bytes,
    change: (current: TypedKeyValue<Out> | null) => In | undefined | Promise<In | undefined>,
    options: RequestOptions & UpdateOptions = {},
  ): Promise<UpdateResult<TypedKeyValue<Out>>> {
    checkFunction(change, 'change')
    const encoded = async (current: KeyValue | null) => {
      const typed = current && this.#decode(current)
      const received = isJsonCodec(this.#codec) ? listOpaqueParts(typed?.value) : []
      const value = await change(typed)
      if (value === undefined) return undefined
      if (current === null) return encodeValue(this.#codec, value)
      return encodeChange(this.#codec, current.key, current.value, value, received)
    }
    const result = await this.#kv.update(key, encoded, options)
    return { ...result, prev: result.prev && this.#toTyped(result.prev) }
  }

  #decodePage(page: RangeResult): TypedRangeResult<Out> {
    return { ...page, kvs: page.kvs.map((kv) => this.#decode(kv)) }
  }

  /** Decodes the value, so that an invalid one makes the read fail. */
  #decode(kv: KeyValue): TypedKeyValue<Out> {
    const typed = this.#toTyped(kv)
    void typed.value
    return typed
  }

  #toTyped(kv: KeyValue): TypedKeyValue<Out> {
    return new TypedKeyValue(kv, this.#codec)
  }
}

function assertValuesRequested(options: RangeOptions, call: string): void {
  checkOptionsObject(options, call)
  const { keysOnly, countOnly } = options
  if (keysOnly || countOnly)
    throw invalidArgument('Typed reads need values: keysOnly and countOnly are not allowed.')
}

function mapIteration<From, To>(
  from: AsyncGenerator<From, void, undefined>,
  map: (one: From) => To,
): AsyncGenerator<To, void, undefined> {
  return new Iteration({
    next: async () => {
      const { done, value } = await from.next()
      return done ? undefined : map(value as From)
    },
    close: async () => {
      await from.return()
    },
  })
}
