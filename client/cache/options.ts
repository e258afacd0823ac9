/** Options for a cache, and its events. */

import type { ConclaveError } from '../errors.js'
import type { KeyValue } from '../kv/key-value.js'
import type { Reconnected } from '../watch/watcher.js'

/** Options for `Client.cache`. */
export interface CacheOptions<T = KeyValue> {
  /**
   * Converts a key-value pair to the value that reads return, such as `(kv) => kv.json<Config>()`.
   * Default: reads return the key-value pair itself.
   *
   * It runs when a key-value pair is first read, and the read throws its errors. Later reads return
   * the same object, with any changes that callers have made to it.
   */
  readonly decode?: ((kv: KeyValue) => T) | undefined
  /**
   * Maximum number of keys. If the range has more, the cache fails with `too-many-keys`. Default
   * 1,000,000.
   */
  readonly keysMax?: number | undefined
  /** Whether to switch to another member if the current one has no leader. Default true. */
  readonly requireLeader?: boolean | undefined
  /**
   * Closes the cache. Reads then fail with `cancelled`, or with `deadline-exceeded` if the signal
   * comes from `AbortSignal.timeout()`.
   */
  readonly signal?: AbortSignal | undefined
}

/** Options for waiting until the cache is ready or has reached a revision. */
export interface CacheWait {
  /** Aborts the wait with `cancelled`, or `deadline-exceeded` for `AbortSignal.timeout()`. */
  readonly signal?: AbortSignal | undefined
  /**
   * Time limit in milliseconds. Default: the client's `timeoutMs`, except that `ready()` has no
   * limit.
   */
  readonly timeoutMs?: number | undefined
}

/** Options for a read that returns the cached value at once, even if it is out of date. */
export interface PresentRead {
  readonly consistent?: false | undefined
}

/** Options for a read that first waits until the cache has caught up with the store. */
export interface ConsistentRead extends CacheWait {
  readonly consistent: true
}

/**
 * Change to a key in a cache.
 *
 * @example
 * const cache = client.cache('config/')
 * cache.on('change', (change: CacheChange<KeyValue>) => {
 *   console.log(change.type, change.revision, change.synthetic)
 * })
 */
export class CacheChange<T> {
  readonly type: 'put' | 'delete'
  readonly key: Uint8Array
  /** Revision of the change. For a synthetic change, the revision at which the range was listed. */
  readonly revision: number
  /**
   * Whether the change was found by listing the range again after a compaction. In that case, only
   * the latest of several changes to a key is reported.
   */
  readonly synthetic: boolean
  readonly #before: KeyValue | undefined
  readonly #after: KeyValue | undefined
  readonly #decode: (kv: KeyValue) => T

  /** @internal */
  constructor(
    before: KeyValue | undefined,
    after: KeyValue | undefined,
    at: { readonly revision: number; readonly synthetic: boolean },
    decode: (kv: KeyValue) => T,
  ) {
    this.type = after === undefined ? 'delete' : 'put'
    this.key = (after ?? before)!.key
    this.revision = at.revision
    this.synthetic = at.synthetic
    this.#before = before
    this.#after = after
    this.#decode = decode
  }

  /** The key as UTF-8. */
  get keyString(): string {
    return Buffer.from(this.key).toString('utf8')
  }

  /** Previous value; undefined if the key was created. */
  get before(): T | undefined {
    return this.#before === undefined ? undefined : this.#decode(this.#before)
  }

  /** New value; undefined if the key was deleted. */
  get after(): T | undefined {
    return this.#after === undefined ? undefined : this.#decode(this.#after)
  }
}

/** Events that a cache emits, with their arguments. */
export interface CacheEvents<T = KeyValue> {
  /** A key has changed. All changes made at the same revision have already been applied. */
  readonly change: CacheChange<T>
  /** All keys have been read for the first time, at this revision. */
  readonly synced: number
  /**
   * All keys have been read again, because the changes that the cache missed have been compacted.
   * The differences follow as `change` events marked `synthetic`.
   */
  readonly relisted: { readonly revision: number; readonly compactRevision: number }
  /** No member is sending changes. Until one does, the copy stays as it is. */
  readonly disconnected: ConclaveError
  /** A member is sending changes again, starting with those that the cache missed. */
  readonly reconnected: Reconnected
  /** The cache has failed. Reads throw this error from now on. */
  readonly error: ConclaveError
  /** The cache has failed or been closed. This is the last event. */
  readonly end: undefined
}
