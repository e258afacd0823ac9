/** The interface that clients and namespaces share. */

import type { Cache, CacheOptions } from '../cache/cache.js'
import type { ConclaveError } from '../errors.js'
import type { Clock } from '../host/clock.js'
import type { Log } from '../host/log.js'
import type { Random } from '../host/random.js'
import type { Bytes } from '../kv/bytes.js'
import type { KeyValue } from '../kv/key-value.js'
import type { KvClient } from '../kv/kv.js'
import type { Range } from '../kv/range.js'
import type { Txn } from '../kv/txn.js'
import type { LeaseClient } from '../lease/lease.js'
import type { Guarantees } from '../pipeline/guarantees.js'
import type { ClientEvents } from '../store/monitor.js'
import type { Listener } from '../typed-events.js'
import type { WatchOptions } from '../watch/watch.js'
import type { Watcher } from '../watch/watcher.js'

/** Keys, leases and watches of a client or a namespace. All recipes accept either. */
export interface Keyspace {
  readonly kv: KvClient
  readonly lease: LeaseClient
  /** Monotonic clock. Lease deadlines, such as `KeepAlive.aliveUntilMs`, refer to it. */
  readonly clock: Clock
  /** Random source for jitter and ids. */
  readonly random: Random
  /**
   * Log that the client and its recipes write to. Other implementations of this interface may omit
   * it.
   */
  readonly log?: Log | undefined
  /** Whether the client is closed. */
  readonly closed: boolean
  /**
   * Time limit of calls that set none, in milliseconds. Other implementations of this interface may
   * omit it.
   */
  readonly timeoutMs?: number | undefined
  /** @internal The database's quota in bytes, if it has one. Known after a write to a backlog. */
  readonly quotaBytes?: number | undefined
  /** @internal Whether the client has a password, token or certificate that may name a user. */
  readonly hasUser?: boolean
  /** @internal Why no endpoint responds; undefined if one does, or none has been tried. */
  readonly connectionError?: ConclaveError | undefined
  /**
   * Whether writes are applied exactly once, and in the order in which they were issued. Can change
   * until the first call has completed.
   */
  readonly guarantees: Guarantees
  /** Starts a transaction. */
  txn(): Txn<[], []>
  /** Watches a key or a range. A string or byte array is a single key. */
  watch(range: Bytes | Range, options?: WatchOptions): Watcher
  /** Keeps an up-to-date copy of a range in memory. A string or byte array is a key prefix. */
  cache<T = KeyValue>(range: Bytes | Range, options?: CacheOptions<T>): Cache<T>
  /**
   * Adds a listener for one of the client's events, such as `store-reset`; see `Client.on`. Other
   * implementations of this interface may omit it.
   */
  on?<K extends keyof ClientEvents>(name: K, listener: Listener<ClientEvents[K]>): unknown
  /** Removes a listener. */
  off?<K extends keyof ClientEvents>(name: K, listener: Listener<ClientEvents[K]>): unknown
  /** Returns a view that is limited to keys with the given prefix; see `Client.namespace`. */
  namespace(prefix: Bytes): Keyspace
}
