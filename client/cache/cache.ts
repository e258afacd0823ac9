/**
 * An in-memory copy of a range, always as of a single revision.
 *
 * All changes made at one revision are applied together. Reads return the current copy;
 * `consistent` reads first wait until the copy includes every write completed before the call.
 */

import type { Calls } from '../calls/calls.js'
import { checkFunction, toBoolean, toCount } from '../checks.js'
import type { Connection } from '../connection/connection.js'
import { ConclaveError, createAbortError } from '../errors.js'
import { getRunningClock } from '../host/blocked-time.js'
import type { Clock } from '../host/clock.js'
import { runInCleanContext } from '../host/runtime/clean-context.js'
import { type Bytes, toText } from '../kv/bytes.js'
import { KeyBounds } from '../kv/key-bounds.js'
import type { KeyValue } from '../kv/key-value.js'
import { type Range, toRange, type WireRange } from '../kv/range.js'
import { checkOptions, checkSignal, checkWait } from '../kv/request-checks.js'
import type { Known } from '../options/known-names.js'
import { CACHE_NAMES } from '../options/names.js'
import type { StoreMonitor } from '../store/monitor.js'
import { type Listener, TypedEvents } from '../typed-events.js'
import type { WatchBatch } from '../watch/event.js'
import type { WatchClient } from '../watch/watch.js'
import { CacheCatchUp, type CatchUpHandler } from './cache-catch-up.js'
import { CacheCopy, type KeyChange } from './copy.js'
import {
  CacheChange,
  type CacheEvents,
  type CacheOptions,
  type CacheWait,
  type ConsistentRead,
  type PresentRead,
} from './options.js'
import { CacheSync, type CacheSyncListener, type SyncTarget } from './sync.js'
import { CacheWaiters } from './waiters.js'

export {
  CacheChange,
  type CacheEvents,
  type CacheOptions,
  type CacheWait,
  type ConsistentRead,
  type PresentRead,
} from './options.js'

/** Parts of the client that a {@link Cache} uses. */
export interface CacheDependencies {
  readonly connection: Connection
  readonly calls: Calls
  readonly watch: WatchClient
}

const KEYS_MAX = 1_000_000

const CACHE_EVENTS: Known<keyof CacheEvents> = {
  change: true,
  synced: true,
  relisted: true,
  disconnected: true,
  reconnected: true,
  error: true,
  end: true,
}

/**
 * In-memory copy of a range, created by `Client.cache`.
 *
 * @typeParam T type of the decoded values.
 */
export class Cache<T = KeyValue> implements AsyncDisposable {
  readonly #copy = new CacheCopy()
  readonly #events = new TypedEvents<CacheEvents<T>>(CACHE_EVENTS)
  readonly #waiters: CacheWaiters
  readonly #sync: CacheSync
  readonly #catchUp: CacheCatchUp
  readonly #timeoutMs: number
  readonly #clock: Clock
  readonly #log: Connection['log']
  readonly #decode: (kv: KeyValue) => T
  /** Decoded values, so that each key-value pair is decoded once. */
  readonly #decoded = new WeakMap<KeyValue, { readonly value: T }>()
  readonly #bounds: KeyBounds
  readonly #store: StoreMonitor
  /**
   * Value of `StoreMonitor.epoch` when the copy was read. The epoch changes when the store is
   * replaced.
   */
  #copyEpoch = 0
  readonly #removeListeners: () => void
  #endError: ConclaveError | undefined
  /** Why waits fail: the cache has ended, or has failed and is not reopened yet. */
  #waitError: ConclaveError | undefined
  /** Whether the range has been read, and the cache has not failed since. */
  #isListed = false

  /** @internal Use `Client.cache`. */
  constructor(deps: CacheDependencies, prefixOrRange: Bytes | Range, options: CacheOptions<T>) {
    const isPrefix = typeof prefixOrRange === 'string' || prefixOrRange instanceof Uint8Array
    const range = isPrefix ? { prefix: prefixOrRange } : prefixOrRange
    const wireRange = toRange(range)
    this.#bounds = new KeyBounds(wireRange)
    checkOptions(options, CACHE_NAMES.cache, 'cache()')
    const keysMax = toCount(options.keysMax ?? KEYS_MAX, 'keysMax')
    const { decode, signal } = options
    const requireLeader = toBoolean(options.requireLeader, 'requireLeader', true)
    checkSignal(signal)
    if (decode !== undefined) checkFunction(decode, 'decode')
    this.#decode = decode === undefined ? (kv) => kv as T : (kv) => this.#decodeOnce(kv, decode)
    const { connection, calls, watch } = deps
    connection.assertOpen()
    this.#timeoutMs = connection.timeoutMs
    this.#clock = connection.clock
    this.#log = connection.log
    this.#store = connection.store
    this.#waiters = new CacheWaiters(connection.clock, () => connection.createTimeoutError())
    this.#catchUp = new CacheCatchUp(
      connection,
      calls,
      this.#waiters.waits,
      this.#createCatchUpHandler(wireRange),
    )
    const sleep = (ms: number, until: AbortSignal) => connection.sleep(ms, until)
    const { random } = connection
    const limits = { range, wireRange, keysMax, requireLeader }
    this.#sync = new CacheSync(
      { calls, sleep, epoch: () => this.#store.epoch, watch, clock: this.#clock, random },
      this.#createSyncListener(limits),
    )
    const onAbort = () => this.#end(createAbortError(signal?.reason), false)
    const offReset = this.#store.onReset(() => this.#waiters.forgetRevisions())
    this.#removeListeners = () => {
      signal?.removeEventListener('abort', onAbort)
      offReset()
    }
    signal?.addEventListener('abort', onAbort, { once: true })
    runInCleanContext(() => this.#sync.run()).catch((error) =>
      this.#end(ConclaveError.from(error), true),
    )
    if (signal?.aborted) onAbort()
  }

  /**
   * @internal Makes the cache read its range again after each failure, with a growing delay. It
   * emits `error`, and later `reconnected` and the differences. Meanwhile, waits fail and reads
   * return the last copy, as they also do after the end.
   */
  reopenAfterFailures(delayMaxMs: number): this {
    this.#sync.restartDelayMaxMs = toCount(delayMaxMs, 'delayMaxMs')
    return this
  }

  /**
   * Resolves once the range has been read for the first time.
   *
   * @throws {ConclaveError} `permission-denied`, `too-many-keys`, `closed`; `deadline-exceeded` if
   *   `timeoutMs` is set. If no member responds, the message and `cause` contain the reason.
   */
  async ready(options: CacheWait = {}): Promise<void> {
    if (this.#waitError !== undefined) throw this.#waitError
    checkWait(options, 'cache.ready()')
    const timeoutMs = options.timeoutMs ?? Number.POSITIVE_INFINITY
    if (!this.#isListed) await this.#waiters.waitFor(0, timeoutMs, options.signal)
  }

  /** Revision of the copy; 0 before it is ready. */
  get revision(): number {
    return this.#copy.revision
  }

  /** Number of keys. */
  get size(): number {
    this.#assertReadable()
    return this.#copy.size
  }

  /** Whether the cache has failed or been closed. */
  get closed(): boolean {
    return this.#endError !== undefined
  }

  /**
   * Returns the value of a key, or undefined if it does not exist. With `consistent`, the value
   * reflects every write completed before the call.
   *
   * @throws {ConclaveError} `invalid-argument` (the key is outside the cache's range),
   *   `failed-precondition` (the cache is not ready), or the error with which the cache failed or
   *   was closed; with `consistent` also `deadline-exceeded`, `unavailable`, `cancelled`. Errors
   *   thrown by `decode` are passed on.
   */
  get(key: Bytes, options?: PresentRead): T | undefined
  get(key: Bytes, options: ConsistentRead): Promise<T | undefined>
  get(key: Bytes, options?: PresentRead | ConsistentRead): T | undefined | Promise<T | undefined> {
    const text = this.#bounds.checkKey(key)
    if (!isConsistent(options, 'cache.get()')) return this.#readKey(text)
    return this.#readConsistent(options, () => this.#readKey(text))
  }

  /** Whether a key exists. */
  has(key: Bytes): boolean {
    const text = this.#bounds.checkKey(key)
    this.#assertReadable()
    return this.#copy.get(text) !== undefined
  }

  /**
   * Returns the cached values, ordered by key.
   *
   * @param range a key prefix or a range, which must lie within the cache's range. Default: all
   *   keys.
   */
  getAll(range?: Bytes | Range, options?: PresentRead): T[]
  getAll(range: Bytes | Range | undefined, options: ConsistentRead): Promise<T[]>
  getAll(range?: Bytes | Range, options?: PresentRead | ConsistentRead): T[] | Promise<T[]> {
    const part = this.#bounds.narrow(range)
    const read = () => this.#list(part).map((kv) => this.#decode(kv))
    return isConsistent(options, 'cache.getAll()') ? this.#readConsistent(options, read) : read()
  }

  /** Iterates over keys (as UTF-8) and values, ordered by key, as of the time of the call. */
  entries(range?: Bytes | Range): IterableIterator<[key: string, value: T]> {
    const kvs = this.#list(this.#bounds.narrow(range))
    return toEntries(kvs, this.#decode)
  }

  /**
   * Resolves when the cache has reached a revision, such as one returned by a write. If the store
   * is replaced in the meantime, it resolves once the cache has read the new store, whose revision
   * may be lower.
   *
   * @returns the revision of the cache.
   * @throws {ConclaveError} `deadline-exceeded`, `cancelled`, or the error with which the cache
   *   failed or was closed.
   */
  async waitFor(revision: number, options: CacheWait = {}): Promise<number> {
    toCount(revision, 'revision')
    checkWait(options, 'cache.waitFor()')
    if (this.#waitError !== undefined) throw this.#waitError
    if (this.#isCurrent && this.#copy.revision >= revision) return this.#copy.revision
    const reached = this.#waiters.waitFor(
      revision,
      options.timeoutMs ?? this.#timeoutMs,
      options.signal,
    )
    if (this.#isCurrent) this.#catchUp.start()
    await reached
    return this.#copy.revision
  }

  /**
   * Adds a listener. An error thrown by a listener becomes an uncaught exception and affects
   * neither the cache nor other listeners.
   *
   * @example
   * const cache = client.cache('services/')
   * cache.on('change', ({ type, keyString, after }) => console.log(type, keyString, after?.text()))
   * await cache.ready()
   * console.log(cache.size, 'keys at revision', cache.revision)
   */
  on<K extends keyof CacheEvents<T>>(name: K, listener: Listener<CacheEvents<T>[K]>): this {
    this.#events.on(name, listener)
    return this
  }

  /** Removes a listener. */
  off<K extends keyof CacheEvents<T>>(name: K, listener: Listener<CacheEvents<T>[K]>): this {
    this.#events.off(name, listener)
    return this
  }

  /** Closes the cache: reads and waits fail with `closed`. Idempotent. */
  close(): void {
    this.#end(new ConclaveError('closed', 'The cache is closed. Create a new one.'), false)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close()
  }

  #createCatchUpHandler(wireRange: WireRange): CatchUpHandler {
    return {
      copy: this.#copy,
      wireRange,
      hasWaiters: () => this.#isCurrent && this.#waiters.hasWaiters,
      requestProgress: () => this.#sync.requestProgress(),
      advance: (revision) => this.#advance(revision),
    }
  }

  #createSyncListener(target: SyncTarget): CacheSyncListener {
    return {
      ...target,
      onList: (kvs, revision, compactRevision) => this.#handleList(kvs, revision, compactRevision),
      onBatch: (batch) => this.#handleBatch(batch, target.keysMax),
      onDisconnected: (error) => this.#events.emit('disconnected', error),
      onResumed: (afterMs) => {
        this.#catchUp.forgetServer()
        this.#events.emit('reconnected', { afterMs })
      },
      onFailure: (error) => {
        this.#isListed = false
        this.#waitError = error
        this.#waiters.rejectAll(error)
        this.#events.emit('error', error)
      },
      onRestart: () => {
        this.#waitError = this.#endError
      },
    }
  }

  async #readConsistent<R>(options: ConsistentRead, read: () => R): Promise<R> {
    checkWait(options, 'a consistent read', CACHE_NAMES.read)
    const { timeoutMs = this.#timeoutMs, signal } = options
    if (this.#waitError !== undefined) throw this.#waitError
    const clock = getRunningClock(this.#clock)
    const deadlineMs = clock.now() + timeoutMs
    const revision = await this.#waiters.withTimeout(
      this.#readStoreRevision(timeoutMs),
      timeoutMs,
      signal,
    )
    const remainingMs = Math.max(1, deadlineMs - clock.now())
    await this.waitFor(revision, { timeoutMs: remainingMs, ...(signal && { signal }) })
    return read()
  }

  /**
   * Returns the revision that the cache must reach before a consistent read. Resolves only once the
   * client knows whether the store has been replaced, since a revision of the old store means
   * nothing in the new one.
   */
  async #readStoreRevision(timeoutMs: number): Promise<number> {
    const revision = await this.#catchUp.readStoreRevision(timeoutMs)
    await this.#store.waitUntilVerified()
    return revision
  }

  #handleList(kvs: readonly KeyValue[], revision: number, compactRevision: number): void {
    if (this.#endError !== undefined) return
    const isFirst = !this.#copy.isFilled
    const isOtherStore = this.#copyEpoch !== this.#store.epoch
    const differences = this.#copy.replace(kvs, revision, isOtherStore)
    this.#copyEpoch = this.#store.epoch
    this.#isListed = true
    if (isFirst) this.#events.emit('synced', revision)
    else {
      this.#events.emit('relisted', { revision, compactRevision })
      this.#emitChanges(differences, true)
    }
    this.#waiters.notifyReached(revision)
    if (this.#waiters.hasWaiters) this.#catchUp.start()
  }

  #handleBatch(batch: WatchBatch, keysMax: number): void {
    for (const differences of this.#copy.apply(batch, keysMax)) {
      // A listener may have closed the cache.
      if (this.#endError !== undefined) return
      this.#emitChanges(differences, false)
    }
    const isProgressReport = batch.events.length === 0
    if (!isProgressReport || this.#catchUp.canTrustProgress) this.#advance(batch.revision)
    if (isProgressReport) this.#catchUp.onProgressReport()
  }

  #emitChanges(differences: readonly KeyChange[], synthetic: boolean): void {
    if (!this.#events.has('change')) return
    const at = { revision: this.#copy.revision, synthetic }
    for (const { before, after } of differences)
      this.#events.emit('change', new CacheChange(before, after, at, this.#decode))
  }

  /** Whether the copy was read from the current store. */
  get #isCurrent(): boolean {
    return this.#isListed && this.#copyEpoch === this.#store.epoch
  }

  #advance(revision: number): void {
    if (this.#endError !== undefined || !this.#isCurrent) return
    this.#copy.advance(revision)
    this.#waiters.notifyReached(this.#copy.revision)
  }

  #end(error: ConclaveError, isFailure: boolean): void {
    if (this.#endError !== undefined) return
    this.#endError = error
    this.#waitError = error
    this.#removeListeners()
    this.#sync.close()
    this.#waiters.close(error)
    if (isFailure && this.#events.has('error')) this.#events.emit('error', error)
    else if (isFailure && error.code !== 'closed' && this.#copy.isFilled)
      this.#log.warn(`A cache has stopped following its keys: ${error.message}`)
    this.#events.emit('end', undefined)
  }

  #readKey(text: string): T | undefined {
    this.#assertReadable()
    const kv = this.#copy.get(text)
    return kv === undefined ? undefined : this.#decode(kv)
  }

  #list({ from, to }: KeyBounds): KeyValue[] {
    this.#assertReadable()
    return this.#copy.list(from, to)
  }

  #assertReadable(): void {
    if (this.#copy.isFilled && this.#sync.restartDelayMaxMs !== undefined) return
    if (this.#waitError !== undefined) throw this.#waitError
    if (!this.#copy.isFilled)
      throw new ConclaveError(
        'failed-precondition',
        'The cache is not ready. Await ready() before the first read.',
      )
  }

  #decodeOnce(kv: KeyValue, decode: (kv: KeyValue) => T): T {
    let decoded = this.#decoded.get(kv)
    if (decoded === undefined) {
      decoded = { value: decode(kv) }
      this.#decoded.set(kv, decoded)
    }
    return decoded.value
  }
}

/** Whether the options ask for a consistent read. @throws {ConclaveError} `invalid-argument`. */
function isConsistent(
  options: PresentRead | ConsistentRead | undefined,
  call: string,
): options is ConsistentRead {
  if (options === undefined) return false
  checkOptions(options, CACHE_NAMES.read, call)
  return toBoolean(options.consistent, 'consistent')
}

function* toEntries<T>(
  kvs: readonly KeyValue[],
  decode: (kv: KeyValue) => T,
): IterableIterator<[string, T]> {
  for (const kv of kvs) yield [toText(kv.key), decode(kv)]
}
