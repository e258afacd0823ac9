/** A view of a client that is limited to keys with a given prefix. */

import { Cache, type CacheOptions } from '../cache/cache.js'
import type { Calls, Streams } from '../calls/calls.js'
import type { Connection } from '../connection/connection.js'
import { type ConclaveError, invalidArgument } from '../errors.js'
import type { Clock } from '../host/clock.js'
import type { WeakValues } from '../host/collections/weak-values.js'
import type { Log } from '../host/log.js'
import type { Random } from '../host/random.js'
import { type Bytes, toBytes } from '../kv/bytes.js'
import { toKeyText } from '../kv/key-text.js'
import type { KeyValue } from '../kv/key-value.js'
import { KvClient } from '../kv/kv.js'
import type { Range } from '../kv/range.js'
import { Txn } from '../kv/txn.js'
import type { LeaseClient } from '../lease/lease.js'
import type { TtlLeases } from '../lease/ttl-leases.js'
import type { Guarantees } from '../pipeline/guarantees.js'
import type { ClientEvents } from '../store/monitor.js'
import type { Listener } from '../typed-events.js'
import { type FeedSourceProvider, WatchClient, type WatchOptions } from '../watch/watch.js'
import type { Watcher } from '../watch/watcher.js'
import { NamespacedCalls } from './calls.js'
import { KeyPrefix } from './keys.js'
import type { Keyspace } from './keyspace.js'
import { NamespacedStreams } from './streams.js'
import { NamespacedFeeds } from './watch.js'

/** Parts of a client that its namespaces share. */
export interface NamespaceDependencies {
  readonly connection: Connection
  readonly calls: Calls & { readonly quotaBytes?: number | undefined }
  readonly streams: Streams
  readonly lease: LeaseClient
  readonly ttlLeases: TtlLeases
  readonly feeds: FeedSourceProvider
  readonly guarantees: () => Guarantees
  /** The namespaces in use, by prefix. */
  readonly namespaces: WeakValues<Namespace>
}

/** Returns the one namespace of a prefix, so that its recipes share their sessions and batches. */
export function getNamespace(deps: NamespaceDependencies, prefix: Bytes): Namespace {
  const key = toKeyText(toBytes(prefix, 'prefix of a namespace'))
  return deps.namespaces.getOrCreate(key, () => new Namespace(deps, prefix))
}

/**
 * View of the keys with a given prefix, created by `client.namespace`. Its methods accept and
 * return keys without the prefix.
 *
 * Ranges are limited to the namespace: `{ all: true }` means all of its keys. Leases are not:
 * `timeToLive` returns only keys in the namespace, but revoking a lease deletes all the keys
 * attached to it. `kv.compact` compacts the whole store.
 *
 * @example
 * const team = client.namespace('team-a/')
 * await team.kv.put('color', 'green')
 * console.log((await client.kv.get('team-a/color'))?.text())
 */
export class Namespace implements Keyspace {
  readonly kv: KvClient
  readonly lease: LeaseClient
  /** Prefix that the keys of the namespace have in the store. */
  readonly prefix: Uint8Array
  readonly #deps: NamespaceDependencies
  readonly #calls: Calls
  readonly #watch: WatchClient

  /** @internal Created by `Client.namespace`. */
  constructor(deps: NamespaceDependencies, prefix: Bytes) {
    const keys = new KeyPrefix(prefix)
    this.prefix = keys.bytes
    this.#deps = deps
    this.#calls = new NamespacedCalls(deps.calls, keys)
    const root = {
      connection: deps.connection,
      leases: deps.ttlLeases,
      prefix: toKeyText(keys.bytes),
    }
    this.kv = new KvClient(this.#calls, new NamespacedStreams(deps.streams, keys), root)
    this.lease = deps.lease.withCalls(this.#calls, Uint8Array.from(keys.bytes))
    const feeds: FeedSourceProvider = (requireLeader) =>
      new NamespacedFeeds(deps.feeds(requireLeader), keys)
    this.#watch = new WatchClient(deps.connection, this.#calls, feeds)
  }

  get clock(): Clock {
    return this.#deps.connection.clock
  }

  get random(): Random {
    return this.#deps.connection.random
  }

  /** Log that the client and its recipes write to. */
  get log(): Log {
    return this.#deps.connection.log
  }

  /** Whether the client is closed. */
  get closed(): boolean {
    return this.#deps.connection.closed
  }

  /** Time limit of calls that set none, in milliseconds. */
  get timeoutMs(): number {
    return this.#deps.connection.timeoutMs
  }

  /** @internal See `Keyspace.hasUser`. */
  get hasUser(): boolean {
    return this.#deps.connection.hasUser
  }

  /** @internal See `Keyspace.quotaBytes`. */
  get quotaBytes(): number | undefined {
    return this.#deps.calls.quotaBytes
  }

  /** @internal Why no endpoint responds; see `Keyspace.connectionError`. */
  get connectionError(): ConclaveError | undefined {
    return this.#deps.connection.error
  }

  /** Guarantees for writes, the same as the client's. */
  get guarantees(): Guarantees {
    return this.#deps.guarantees()
  }

  /** Starts a transaction within the namespace. */
  txn(): Txn<[], []> {
    return new Txn(this.#calls)
  }

  /** Watches a key or a range. A string or byte array is a single key. */
  watch(range: Bytes | Range, options: WatchOptions = {}): Watcher {
    return this.#watch.watch(range, options)
  }

  /** Keeps an up-to-date copy of a range in memory. A string or byte array is a key prefix. */
  cache<T = KeyValue>(range: Bytes | Range, options: CacheOptions<T> = {}): Cache<T> {
    const { connection } = this.#deps
    return new Cache({ connection, calls: this.#calls, watch: this.#watch }, range, options)
  }

  /** Adds a listener for one of the client's events; see `Client.on`. */
  on<K extends keyof ClientEvents>(name: K, listener: Listener<ClientEvents[K]>): this {
    this.#deps.connection.store.on(name, listener)
    return this
  }

  /** Removes a listener. */
  off<K extends keyof ClientEvents>(name: K, listener: Listener<ClientEvents[K]>): this {
    this.#deps.connection.store.off(name, listener)
    return this
  }

  /** Returns a nested namespace. */
  namespace(prefix: Bytes): Namespace {
    const nested = toBytes(prefix, 'prefix of a namespace')
    if (nested.length === 0) throw invalidArgument('The prefix of a namespace must not be empty.')
    return getNamespace(this.#deps, Buffer.concat([this.prefix, nested]))
  }
}
