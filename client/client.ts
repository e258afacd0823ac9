/** The client: services, cache, watches and namespaces on one connection. */

import { AuthClient } from './admin/auth.js'
import { ClusterClient } from './admin/cluster.js'
import { MaintenanceClient } from './admin/maintenance.js'
import { BacklogCalls } from './backlog/backlog-calls.js'
import { Cache, type CacheOptions } from './cache/cache.js'
import { ObservedCall, ObservedCalls } from './calls/observed-calls.js'
import { ObservedStream } from './calls/observed-stream.js'
import type { ClientMetrics } from './calls/telemetry.js'
import { Connection } from './connection/connection.js'
import { MemberSync } from './connection/member-sync.js'
import { recognizeCopies } from './copies.js'
import { describeValue } from './describe-value.js'
import { type ConclaveError, type Intent, invalidArgument } from './errors.js'
import type { MessageStream } from './host/calls/stream.js'
import type { Clock } from './host/clock.js'
import { WeakValues } from './host/collections/weak-values.js'
import type { Log } from './host/log.js'
import type { Random } from './host/random.js'
import type { Bytes } from './kv/bytes.js'
import type { KeyValue } from './kv/key-value.js'
import { KvClient } from './kv/kv.js'
import type { Range } from './kv/range.js'
import {
  checkOptions,
  checkOptionsObject,
  checkRequestOptions,
  checkSignalAndMetadata,
  checkWait,
} from './kv/request-checks.js'
import { Txn } from './kv/txn.js'
import { LeaseClient } from './lease/lease.js'
import { TtlLeases } from './lease/ttl-leases.js'
import type { Keyspace } from './namespace/keyspace.js'
import { getNamespace, type Namespace, type NamespaceDependencies } from './namespace/namespace.js'
import type { ConnectOptions } from './options/connect-options.js'
import { SERVICE_NAMES } from './options/names.js'
import { type PipelineOptions, resolveOptions } from './options/options.js'
import type { RequestOptions } from './options/request-options.js'
import { type Guarantees, UNARY } from './pipeline/guarantees.js'
import { PipelinedCalls } from './pipeline/pipelined-calls.js'
import type { ClientEvents } from './store/monitor.js'
import type { Listener } from './typed-events.js'
import { createFeedSourceProvider, WatchClient, type WatchOptions } from './watch/watch.js'
import type { Watcher } from './watch/watcher.js'
import type { Init } from './wire/codec.js'
import type { Method, MethodKind } from './wire/method.js'

/**
 * Creates a client. It connects on first use, so this neither waits nor fails if the cluster is
 * down.
 *
 * @example
 * const client = connect({ endpoints: ['http://127.0.0.1:2379'] })
 * await client.kv.put('greeting', 'hello')
 * client.close()
 *
 * @throws {ConclaveError} `invalid-argument`: an option is not valid.
 */
export function connect(options: ConnectOptions = {}): Client {
  return new Client(options)
}

/** Client for a cluster. Create one per process; all methods may be called concurrently. */
export class Client implements Keyspace, AsyncDisposable {
  /** Reads and writes keys. */
  readonly kv: KvClient
  /** Grants, renews and revokes leases. */
  readonly lease: LeaseClient
  /** Lists and changes the members. */
  readonly cluster: ClusterClient
  /** Manages users, roles and permissions. */
  readonly auth: AuthClient
  /** Status, alarms, defragmentation and snapshots. */
  readonly maintenance: MaintenanceClient
  /** @internal Name of the user that logs in. Undefined with a token or only a certificate. */
  readonly username: string | undefined
  readonly #connection: Connection
  /** Sends many calls on one stream. Undefined with `pipeline: 'off'`. */
  readonly #pipeline: PipelinedCalls | undefined
  /** Carries all unary calls. */
  readonly #calls: BacklogCalls
  readonly #watch: WatchClient
  /** Parts of the client that its namespaces share. */
  readonly #namespaceDeps: NamespaceDependencies
  /** Set if the client was created with the option `namespace`. */
  readonly #namespace: Namespace | undefined

  /** @internal Use {@link connect}. */
  constructor(options: ConnectOptions) {
    const { syncIntervalMs, pipeline, ...resolved } = resolveOptions(options)
    this.username = resolved.credentials?.username
    this.#connection = new Connection(resolved)
    this.#pipeline = this.#createPipeline(pipeline)
    const observed = new ObservedCalls(
      this.#pipeline ?? this.#connection,
      this.#connection.telemetry,
      this.#connection.store,
    )
    const { runningClock, random, timeoutMs } = this.#connection
    this.#calls = new BacklogCalls(observed, { clock: runningClock, random, timeoutMs })
    this.#namespaceDeps = this.#createNamespaceDeps()
    if (options.namespace !== undefined)
      this.#namespace = getNamespace(this.#namespaceDeps, options.namespace)
    const { calls, streams, lease, ttlLeases, feeds } = this.#namespaceDeps
    this.kv =
      this.#namespace?.kv ??
      new KvClient(calls, streams, { connection: this.#connection, leases: ttlLeases, prefix: '' })
    this.lease = this.#namespace?.lease ?? lease
    const sync = new MemberSync(this.#connection, this.#calls)
    this.cluster = new ClusterClient(this.#calls, sync)
    if (syncIntervalMs !== undefined) sync.start(syncIntervalMs)
    this.auth = new AuthClient(this.#calls)
    this.maintenance = new MaintenanceClient(this.#connection, this.#calls)
    this.#watch = new WatchClient(this.#connection, calls, feeds)
  }

  /** Current endpoints. */
  get endpoints(): readonly string[] {
    return this.#connection.endpoints.all.map(({ address }) => address)
  }

  /** Monotonic clock. Lease deadlines, such as `KeepAlive.aliveUntilMs`, refer to it. */
  get clock(): Clock {
    return this.#connection.clock
  }

  /** Random source for jitter and ids. */
  get random(): Random {
    return this.#connection.random
  }

  get closed(): boolean {
    return this.#connection.closed
  }

  /** Time limit of calls that set none, in milliseconds. */
  get timeoutMs(): number {
    return this.#connection.timeoutMs
  }

  /** @internal See `Keyspace.hasUser`. */
  get hasUser(): boolean {
    return this.#connection.hasUser
  }

  /** @internal See `Keyspace.quotaBytes`. */
  get quotaBytes(): number | undefined {
    return this.#calls.quotaBytes
  }

  /** @internal Why no endpoint responds; see `Keyspace.connectionError`. */
  get connectionError(): ConclaveError | undefined {
    return this.#connection.error
  }

  /** Log that the client and its recipes write to. */
  get log(): Log {
    return this.#connection.log
  }

  /**
   * Whether this client's writes are applied exactly once, and in the order in which they were
   * issued. Can change until the first call, or {@link ready}, has completed.
   */
  get guarantees(): Guarantees {
    return this.#pipeline?.guarantees ?? UNARY
  }

  /**
   * Connects to the cluster, and resolves with the client's {@link guarantees}. Optional, since a
   * client connects on first use.
   *
   * @example
   * const { writes } = await client.ready({ timeoutMs: 10_000 })
   * if (writes !== 'exactly-once') console.warn('a failed write may have been applied')
   *
   * @throws {ConclaveError} `unavailable`, `deadline-exceeded`, `cancelled`, `closed`,
   *   `unimplemented` (with `pipeline: 'require'`, if the server does not support it).
   */
  async ready(options: Pick<RequestOptions, 'signal' | 'timeoutMs'> = {}): Promise<Guarantees> {
    checkWait(options, 'ready()')
    if (this.#pipeline !== undefined) return this.#pipeline.ready(options)
    await this.maintenance.status(undefined, options)
    return UNARY
  }

  /**
   * Watches a key or a range.
   *
   * All of a client's watches share one stream, except that those with `requireLeader: false` share
   * another. With etcd's grpc-proxy and with kine, the client starts watches one at a time.
   *
   * @example
   * for await (const { type, kv } of client.watch({ prefix: 'config/' }))
   *   console.log(type, kv.keyString, kv.text())
   *
   * @throws {ConclaveError} `invalid-argument`, `closed`.
   */
  watch(range: Bytes | Range, options: WatchOptions = {}): Watcher {
    return (this.#namespace ?? this.#watch).watch(range, options)
  }

  /**
   * Keeps an up-to-date copy of a range in memory, always as of a single revision. A string or byte
   * array is a key prefix. Await `ready()` before the first read.
   *
   * @example
   * await using services = client.cache('services/')
   * await services.ready()
   * for (const [key, kv] of services.entries()) console.log(key, kv.text())
   *
   * @throws {ConclaveError} `invalid-argument`, `closed`.
   */
  cache<T = KeyValue>(range: Bytes | Range, options: CacheOptions<T> = {}): Cache<T> {
    if (this.#namespace !== undefined) return this.#namespace.cache(range, options)
    const deps = { connection: this.#connection, calls: this.#calls, watch: this.#watch }
    return new Cache(deps, range, options)
  }

  /** Starts a transaction; see {@link Txn}. */
  txn(): Txn<[], []> {
    return this.#namespace?.txn() ?? new Txn(this.#calls)
  }

  /**
   * Returns a view of this client that is limited to keys with the given prefix. The view adds the
   * prefix to the keys of requests and conditions, and removes it from the keys of responses, watch
   * events and leases. Namespaces can be nested. The same prefix returns the same view.
   *
   * Views share the client's connection, and the recipes of one view share a session. A view has no
   * `close`: it ends with the client.
   *
   * @param prefix must not be empty. It usually ends with `/`.
   * @example
   * const app = client.namespace('app/')
   * await app.kv.put('color', 'green')
   * console.log((await client.kv.get('app/color'))?.text())
   *
   * @throws {ConclaveError} `invalid-argument`.
   */
  namespace(prefix: Bytes): Namespace {
    return this.#namespace?.namespace(prefix) ?? getNamespace(this.#namespaceDeps, prefix)
  }

  /**
   * Calls any unary method in the etcd API, such as those of `LockService` and `ElectionService`.
   *
   * @param options.intent `read` allows retries on other endpoints. Default `write`.
   */
  async rpc<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
    options: RequestOptions & { readonly intent?: Intent | undefined } = {},
  ): Promise<Response> {
    checkOptions(options, SERVICE_NAMES.rpc, 'rpc()')
    const { intent = 'write' } = options
    if (intent !== 'read' && intent !== 'write')
      throw invalidArgument(`The intent must be 'read' or 'write', not ${describeValue(intent)}.`)
    checkMethod(method, true)
    checkMessage(method, request)
    return this.#calls.call(method, request, intent, options)
  }

  /**
   * Calls any streaming method in the etcd API on the endpoint in use. A broken stream is not
   * reopened.
   */
  stream<Request, Response>(
    method: Method<Request, Response, Exclude<MethodKind, 'unary'>>,
    options: RequestOptions = {},
  ): MessageStream<Response, Init<Request>> {
    checkSignalAndMetadata(checkRequestOptions(options, 'stream()'))
    checkMethod(method, false)
    this.#connection.assertOpen()
    const { signal, timeoutMs } = options
    const metadata = this.#connection.createMetadata(options)
    const endpoint = this.#connection.endpoints.choose()
    const stream = endpoint.channel.stream(method, {
      signal,
      ...(timeoutMs !== undefined && { timeoutMs }),
      ...(metadata !== undefined && { metadata }),
    })
    const intent = method.kind === 'serverStream' ? 'read' : 'write'
    const call = new ObservedCall(this.#connection.telemetry, method, intent)
    call.recordAttempt(endpoint.address)
    return new ObservedStream(stream, call)
  }

  /**
   * Returns a copy of the metrics collected since the client was created: calls by method and
   * outcome, retries, failovers, watch events, lease renewals and pipeline batches.
   *
   * @example
   * const { calls, retries } = client.metrics()
   * console.log(calls['KV/Put']?.succeeded ?? 0, retries)
   */
  metrics(): ClientMetrics {
    return this.#connection.telemetry.metrics()
  }

  /**
   * Adds a listener for one of the client's events; see {@link ClientEvents}.
   *
   * @example
   * client.on('store-reset', ({ previous, current }) =>
   *   console.warn(`store replaced: revision ${previous.revision}, now ${current.revision}`),
   * )
   * @throws {ConclaveError} `invalid-argument`: unknown event, or not a function.
   */
  on<K extends keyof ClientEvents>(name: K, listener: Listener<ClientEvents[K]>): this {
    this.#connection.store.on(name, listener)
    return this
  }

  /** Removes a listener. */
  off<K extends keyof ClientEvents>(name: K, listener: Listener<ClientEvents[K]>): this {
    this.#connection.store.off(name, listener)
    return this
  }

  /**
   * Closes the client: pending calls, watches and lease renewals fail with `closed`. Leases are not
   * revoked. Idempotent.
   */
  close(): void {
    this.#connection.close()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close()
  }

  #createPipeline({ mode, ...options }: PipelineOptions): PipelinedCalls | undefined {
    if (mode === 'off') return undefined
    const connection = this.#connection
    const keepAlive: LeaseClient['keepAlive'] = (lease, listener) =>
      this.lease.keepAlive(lease, listener)
    return new PipelinedCalls({ ...options, connection, mode, keepAlive })
  }

  #createNamespaceDeps(): NamespaceDependencies {
    const connection = this.#connection
    const { clock, random, timeoutMs, hasUser } = connection
    const lease = new LeaseClient(connection, this.#calls)
    const guarantees = () => this.guarantees
    return {
      connection,
      calls: this.#calls,
      streams: { clock, timeoutMs, stream: (method, options) => this.stream(method, options) },
      lease,
      ttlLeases: new TtlLeases({
        clock,
        random,
        lease,
        hasUser,
        get guarantees() {
          return guarantees()
        },
      }),
      feeds: createFeedSourceProvider(connection),
      namespaces: new WeakValues(),
      guarantees,
    }
  }
}
recognizeCopies({ Client })

/**
 * Checks that `method` is an object that describes a method, such as `LockService.lock`.
 * @throws {ConclaveError} `invalid-argument`.
 */
function checkMethod(
  method: Pick<Method<unknown, unknown>, 'path' | 'kind'>,
  isUnary: boolean,
): void {
  const isMethod = typeof method?.path === 'string' && (method.kind === 'unary') === isUnary
  if (isMethod) return
  const expected = isUnary
    ? 'a unary method, such as LockService.lock'
    : 'a streaming method, such as ElectionService.observe'
  throw invalidArgument(
    `The method must be ${expected}, not ${method?.path ?? describeValue(method)}.`,
  )
}

/** Checks that a message can be encoded. @throws {ConclaveError} `invalid-argument`. */
function checkMessage<Request>(method: Method<Request, unknown>, message: Init<Request>): void {
  checkOptionsObject(message, method.path)
  try {
    method.request.encode(message)
  } catch (error) {
    throw invalidArgument(`Could not encode the request for ${method.path}: ${error}.`, error)
  }
}
