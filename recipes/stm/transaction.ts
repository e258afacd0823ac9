/** The object that the body of a transaction reads and writes through. */

import {
  type Bytes,
  ConclaveError,
  type KeyValue,
  type Lease,
  op,
  type Range,
  type ValueCodec,
} from '../../client/index.js'
import {
  type AnyOptionTable,
  checkBytes,
  checkOptions,
  describeValue,
  encodeChange,
  encodeValue,
  invalidArgument,
} from '../../client/internal.js'
import { copyData } from '../core/cached-values.js'
import { checkCodec, checkInternalCall } from '../core/checks/values.js'
import { keyRange, keyToText } from './key-range.js'
import type { ReadSet } from './read-set.js'
import type { WriteSet } from './write-set.js'

/**
 * One attempt at a transaction. The {@link Transaction} that the body receives shares it with the
 * views that `withCodec` returns.
 */
export interface TransactionAttempt {
  readonly reads: ReadSet
  readonly writes: WriteSet
  /** The keys whose values the body has read, by their {@link keyToText}. */
  readonly seen: Map<string, KeyValue>
  /** A copy of the value that the body last got for each of them. */
  readonly received: Map<KeyValue, unknown>
  readonly signal: AbortSignal
  /** @throws {ConclaveError} `failed-precondition`: the attempt has ended. */
  readonly checkOpen: () => void
  /** @throws {ConclaveError} `too-many-operations`: the server would reject the commit. */
  readonly checkSize: () => void
}

/** A key in a range, and its value. */
export interface TransactionEntry<Out> {
  readonly key: Uint8Array
  /** The key as UTF-8. */
  readonly keyString: string
  readonly value: Out
}

const PUT_OPTIONS: AnyOptionTable = { lease: true }

/**
 * A running transaction. Reads see the store at the revision that the isolation level provides, and
 * the transaction's own writes. Writes are sent when the body has returned.
 *
 * @typeParam Out type of values read; @typeParam In type of values written.
 * @example
 * await stm(client, async (tx) => {
 *   const visits = (await tx.get<number>('visits')) ?? 0
 *   tx.put('visits', visits + 1)
 * })
 */
export class Transaction<Out = unknown, In = Out> {
  readonly #attempt: TransactionAttempt
  readonly #codec: ValueCodec<Out, In>

  /** @internal Made by `stm`. */
  constructor(attempt: TransactionAttempt, codec: ValueCodec<Out, In>) {
    checkInternalCall(typeof attempt?.checkOpen === 'function', 'Transaction', 'stm()')
    this.#attempt = attempt
    this.#codec = codec
  }

  /** Aborts when the transaction is given up: its timeout has passed, or the caller aborted it. */
  get signal(): AbortSignal {
    return this.#attempt.signal
  }

  /**
   * Reads a value. Returns undefined if the key does not exist. The type is checked only if the
   * codec checks it.
   *
   * @throws {ConclaveError} `invalid-argument`, `invalid-value`, `unavailable`, ….
   */
  async get<T extends Out = Out>(key: Bytes): Promise<T | undefined> {
    checkBytes(key, 'key')
    const { reads, writes } = this.#getOpenAttempt()
    const written = writes.get(key)
    const kv = written === undefined ? await this.#readWithinLimit(reads.readKey(key)) : written.kv
    return kv && this.#decode<T>(kv)
  }

  /**
   * Reads all keys in a range, in order. A string or bytes are a prefix. Each key that is found
   * adds a condition to the commit, and the range adds one more.
   *
   * @throws {ConclaveError} same as {@link get}; `too-many-operations`.
   */
  async getAll<T extends Out = Out>(range: Bytes | Range): Promise<TransactionEntry<T>[]> {
    checkRange(range)
    const { reads, writes } = this.#getOpenAttempt()
    const kvs = writes.applyTo(keyRange(range), await this.#readWithinLimit(reads.readRange(range)))
    return kvs.map((kv) => ({ key: kv.key, keyString: kv.keyString, value: this.#decode<T>(kv) }))
  }

  /**
   * Returns the mod revision of a key as read from the store, without the transaction's own writes;
   * 0 if the key does not exist.
   */
  async rev(key: Bytes): Promise<number> {
    checkBytes(key, 'key')
    return this.#readWithinLimit(this.#getOpenAttempt().reads.readRevision(key))
  }

  /**
   * Puts a key on commit. Without `lease`, the key is detached from its previous lease.
   *
   * If the transaction has read the key, what a schema has left out or converted stays. To
   * replace such a value as a whole, {@link delete} the key first.
   *
   * @throws {ConclaveError} `invalid-argument`, `too-many-operations`; `invalid-value`: the changed
   *   value would not be read back.
   */
  put(key: Bytes, value: In, options: { readonly lease?: Lease | bigint | undefined } = {}): void {
    checkBytes(key, 'key')
    checkOptions(options, PUT_OPTIONS)
    const { writes, seen, received, checkSize } = this.#getOpenAttempt()
    const read = seen.get(keyToText(key))
    // After a write of its own, the transaction changes that write.
    const current = read && (writes.get(key) ?? { kv: read }).kv
    const bytes = current
      ? encodeChange(this.#codec, current.key, current.value, value, received.get(current))
      : encodeValue(this.#codec, value)
    writes.put(key, bytes, options.lease ?? 0n)
    checkSize()
  }

  /** Deletes a key on commit, if it exists. */
  delete(key: Bytes): void {
    checkBytes(key, 'key')
    const { writes, checkSize } = this.#getOpenAttempt()
    writes.delete(key)
    checkSize()
  }

  /**
   * Returns a view of the same transaction with values of another type.
   *
   * @example
   * await stm(client, async (tx) => {
   *   const names = tx.withCodec(text)
   *   names.put('names/1', `${(await names.get('names/1')) ?? ''}!`)
   * })
   */
  withCodec<Other, OtherIn = Other>(
    codec: ValueCodec<Other, OtherIn>,
  ): Transaction<Other, OtherIn> {
    checkCodec(codec, ['encode', 'decode'])
    return new Transaction(this.#attempt, codec)
  }

  #getOpenAttempt(): TransactionAttempt {
    this.#attempt.checkOpen()
    return this.#attempt
  }

  /** Awaits a read. Throws if the transaction has become too large or has ended. */
  async #readWithinLimit<T>(reading: Promise<T>): Promise<T> {
    const read = await reading
    this.#getOpenAttempt().checkSize()
    return read
  }

  #decode<T>(kv: KeyValue): T {
    const value = kv.decode(this.#codec)
    this.#attempt.seen.set(keyToText(kv.key), kv)
    this.#attempt.received.set(kv, copyData(value))
    return value as unknown as T
  }
}

/** Creates the error for a transaction that is used after its body has returned. */
export function createEndedError(): ConclaveError {
  return new ConclaveError(
    'failed-precondition',
    'The transaction has ended. Use `tx` only inside the body, and await every call there.',
  )
}

/** @throws {ConclaveError} `invalid-argument`: not a range. */
function checkRange(range: Bytes | Range): void {
  if (typeof range === 'string' || range instanceof Uint8Array) return
  if (typeof range !== 'object' || range === null)
    throw invalidArgument(
      `range must be a prefix, or an object such as { prefix: 'a/' }, not ${describeValue(range)}.`,
    )
  // The constructor of the operation checks the fields.
  op.get(range)
}
