/** The client's connection to its cluster: endpoints, retries and timeouts. */

import type { InternalRequestOptions } from '../calls/calls.js'
import { Telemetry } from '../calls/telemetry.js'
import { checkTimeoutMs } from '../checks.js'
import { ConclaveError, createAbortError, createError, type Intent } from '../errors.js'
import { getRunningClock, onBlocked } from '../host/blocked-time.js'
import type { Clock } from '../host/clock.js'
import { ServiceRecordsError } from '../host/dns.js'
import type { getText } from '../host/http/http-get.js'
import type { Log } from '../host/log.js'
import type { Random } from '../host/random.js'
import type { OpenRenewer } from '../host/renewal/renewal-thread.js'
import { isTlsFailure } from '../host/tls/failure.js'
import type { Channel, ChannelOptions, Metadata, Transport } from '../host/transport.js'
import type { RequestOptions } from '../options/request-options.js'
import { StoreMonitor } from '../store/monitor.js'
import type { Init } from '../wire/codec.js'
import { etcdErrors } from '../wire/etcd-errors.js'
import type { ResponseHeader } from '../wire/generated/rpc.js'
import type { Method } from '../wire/method.js'
import { KV } from '../wire/methods.js'
import { RpcError, Status } from '../wire/status.js'
import { AuthorizedTransport } from './authorized-transport.js'
import { ClusterGuard } from './cluster-guard.js'
import type { Discovery } from './discovery.js'
import { type Endpoint, STATUS_CHECK_INTERVAL_MS } from './endpoint.js'
import { Endpoints } from './endpoints.js'
import {
  computeAttemptTimeoutMs,
  isEndpointFailure,
  isLearnerRefusal,
  mayRetry,
  RETRY_DEFAULT,
  type RetryBounds,
} from './retry.js'
import { type Credentials, Tokens } from './tokens.js'
import { type Closable, Waits } from './waits.js'

/** Options for a {@link Connection}. */
export interface ConnectionOptions {
  readonly addresses: readonly string[]
  readonly transport: Transport
  /** Makes HTTP requests to the endpoints. Undefined with a custom transport. */
  readonly getText?: typeof getText | undefined
  /** Whether the transport uses forwarded ports. Default false. */
  readonly isForwarded?: boolean | undefined
  readonly channel: ChannelOptions
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  /** Default time limit for a request, in milliseconds. */
  readonly timeoutMs: number
  /** User to authenticate as. Default: no authentication. */
  readonly credentials?: Credentials | undefined
  /** The token that `transport` adds to every call, if it was issued elsewhere. */
  readonly fixedToken?: string | undefined
  /** Default: no renewal thread. */
  readonly openRenewer?: OpenRenewer | undefined
  /** Value of {@link RequestOptions.requireLeader} for calls that do not set it. Default false. */
  readonly requireLeader?: boolean
  /** Limits for retries. Default {@link RETRY_DEFAULT}. */
  readonly retry?: RetryBounds
  /** Finds the endpoints in DNS. Until they are found, `addresses` contains one placeholder. */
  readonly discovery?: Discovery | undefined
}

const LEADER_METADATA: Metadata = { hasleader: 'true' }

/**
 * Connection to a cluster. A call goes to the endpoint in use. If it fails and may be retried, it
 * goes to another endpoint, or to the same one after its back-off, until the call has timed out.
 */
export class Connection {
  readonly clock: Clock
  /** The clock for time limits. It does not advance while the event loop is blocked. */
  readonly runningClock: Clock
  readonly random: Random
  readonly log: Log
  readonly timeoutMs: number
  readonly endpoints: Endpoints
  /** Metrics and notices of this client. */
  readonly telemetry = new Telemetry()
  /** Detects when the cluster's data has been replaced, for example by a restore. */
  readonly store: StoreMonitor
  /** Detects endpoints that belong to another cluster. */
  readonly clusterGuard: ClusterGuard
  /** Undefined without credentials. */
  readonly tokens: Tokens | undefined
  readonly fixedToken: string | undefined
  readonly openRenewer: OpenRenewer | undefined
  readonly isForwarded: boolean
  readonly #transport: Transport
  readonly #channelOptions: ChannelOptions
  readonly #getText: typeof getText | undefined
  readonly #requireLeader: boolean
  readonly #attemptsMax: number
  readonly #discovery: Discovery | undefined
  readonly #waits: Waits
  #isClosed = false

  constructor(options: ConnectionOptions) {
    this.clock = options.clock
    this.runningClock = getRunningClock(options.clock)
    this.fixedToken = options.fixedToken
    this.openRenewer = options.openRenewer
    this.isForwarded = options.isForwarded ?? false
    this.random = options.random
    this.log = options.log
    this.store = new StoreMonitor({
      clock: options.clock,
      log: options.log,
      read: (request) => this.call(KV.range, request, 'read'),
      sleep: (ms) => this.sleep(ms),
    })
    this.timeoutMs = options.timeoutMs
    this.#requireLeader = options.requireLeader ?? false
    this.#waits = new Waits(options.clock)
    const retry = options.retry ?? RETRY_DEFAULT
    this.#attemptsMax = retry.attemptsMax
    this.tokens = options.credentials && new Tokens(options.credentials)
    this.#transport = this.#addAuthorization(options.transport)
    this.#channelOptions = options.channel
    this.#getText = options.getText
    const [transport, telemetry] = [this.#transport, this.telemetry]
    this.endpoints = new Endpoints({ ...options, transport, telemetry, backoff: retry })
    this.clusterGuard = new ClusterGuard({
      log: options.log,
      endpoints: () => this.endpoints.all,
      openChannel: (address) => this.openSeparateChannel(address),
    })
    this.#discovery = options.discovery
    this.#discovery?.attach(this)
    // Blocks are detected only while there is a listener.
    this.registerClosable({ close: onBlocked(this.clock, ignoreBlock) })
  }

  /** Whether there is a password, token or certificate that may name a user. */
  get hasUser(): boolean {
    return Boolean(this.tokens ?? this.fixedToken ?? this.#channelOptions.tls?.cert)
  }

  get closed(): boolean {
    return this.#isClosed
  }

  /**
   * Sends a request. If the endpoint fails, a read is retried; a write is retried only if it was
   * provably not sent, or was rejected.
   */
  async call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
    intent: Intent,
    options: InternalRequestOptions = {},
  ): Promise<Response> {
    if (options.endpoint !== undefined)
      return this.callEndpoint(options.endpoint, method, request, intent, options)
    const timeoutMs = this.#resolveTimeoutMs(options)
    const endsAtMs = this.runningClock.now() + timeoutMs
    let leftMs = timeoutMs
    let last: RpcError | undefined
    for (let attempt = 1; ; attempt++) {
      this.assertOpen()
      if (this.#discovery?.isPending) {
        const discovery = this.#discovery
        await this.#waits.withTimeout(discovery.find(), leftMs, options.signal, () =>
          discovery.createLookupError(),
        )
        leftMs = Math.max(1, endsAtMs - this.runningClock.now())
      }
      if (last !== undefined) this.telemetry.recordRetry()
      const endpoint = this.endpoints.choose()
      if (endpoint.waitMs > 0) {
        if (last !== undefined && endpoint.waitMs >= leftMs)
          throw ConclaveError.from(this.explainFailure(last, intent), intent)
        await this.sleep(Math.min(endpoint.waitMs, leftMs), options.signal)
        leftMs = endsAtMs - this.runningClock.now()
      }
      try {
        const identification = this.clusterGuard.identify(endpoint)
        if (identification !== undefined) {
          await this.#waits.withTimeout(identification, Math.max(1, leftMs), options.signal)
          leftMs = endsAtMs - this.runningClock.now()
        }
        const limitMs = computeAttemptTimeoutMs(
          intent,
          timeoutMs,
          Math.max(1, leftMs),
          this.endpoints.all.length,
        )
        return await this.#attempt(endpoint, method, request, intent, options, limitMs)
      } catch (error) {
        if (!(error instanceof RpcError)) throw error
        leftMs = endsAtMs - this.runningClock.now()
        const canMove = isLearnerRefusal(error) && this.endpoints.all.length > 1
        const isOver = leftMs <= 0 || attempt >= this.#attemptsMax || this.isUnrecoverable(error)
        if (isOver || !(canMove || mayRetry(error, intent)))
          throw this.#toConclaveError(
            this.explainFailure(chooseMoreSpecificError(error, last), intent),
            intent,
            options.signal,
          )
        last = error
      }
    }
  }

  /** Sends a request to one endpoint, without retries. */
  async callEndpoint<Request, Response>(
    address: string,
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
    intent: Intent,
    options: InternalRequestOptions = {},
  ): Promise<Response> {
    this.assertOpen()
    const endpoint = this.endpoints.findByAddress(address)
    try {
      return await this.#attempt(
        endpoint,
        method,
        request,
        intent,
        options,
        this.#resolveTimeoutMs(options),
      )
    } catch (error) {
      throw error instanceof RpcError ? this.#toConclaveError(error, intent, options.signal) : error
    }
  }

  /** Throws if the connection is closed. @throws {ConclaveError} `closed`. */
  assertOpen(): void {
    if (this.#isClosed) throw createError('closed')
  }

  /** Why no endpoint responds; undefined if one does, or none has been tried. */
  get error(): ConclaveError | undefined {
    const failures = this.endpoints.all.map(({ lastFailure }) => lastFailure)
    const [reason] = failures
    if (reason === undefined || failures.includes(undefined)) return undefined
    const failure = new RpcError(Status.UNAVAILABLE, reason)
    return ConclaveError.from(this.explainFailure(failure, 'read'))
  }

  /** Creates the error for a wait that has timed out: `unavailable` if no endpoint responds. */
  createTimeoutError(): ConclaveError {
    const cause = this.error
    if (cause === undefined) return createError('deadline-exceeded')
    const message = `No response arrived in time. ${cause.message}`
    return new ConclaveError('unavailable', message, { cause, timeoutReason: 'unavailable' })
  }

  /**
   * Returns the most specific reason why a request failed on every endpoint: a member that reports
   * a missing leader explains more than members that cannot be reached.
   */
  explainFailure(error: RpcError, intent: Intent): RpcError {
    const isUnexplained = isEndpointFailure(error) && (error.neverSent || intent === 'read')
    const { all } = this.endpoints
    const isLeaderless =
      all.some(({ lacksLeader }) => lacksLeader) &&
      all.every(({ lastFailure }) => lastFailure !== undefined)
    if (!isUnexplained || !isLeaderless) return error
    const { code, text } = etcdErrors.noLeader
    return new RpcError(code, text, error.neverSent, { cause: error })
  }

  /**
   * Whether every endpoint fails permanently, for example because of a TLS error, or because the
   * domain has no SRV records.
   */
  isUnrecoverable(error: RpcError): boolean {
    if (error.cause instanceof ServiceRecordsError) return error.cause.isLasting
    return isTlsFailure(error) && this.endpoints.all.every((endpoint) => endpoint.hasTlsFailure)
  }

  /**
   * Returns the metadata for a call: the caller's metadata, plus `hasleader` if a leader is
   * required.
   */
  createMetadata({
    metadata,
    requireLeader = this.#requireLeader,
  }: RequestOptions): Metadata | undefined {
    if (!requireLeader) return metadata
    return metadata === undefined ? LEADER_METADATA : { ...metadata, ...LEADER_METADATA }
  }

  /** Resolves after `ms`. Rejects when the signal is aborted or the connection closes. */
  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    return this.#waits.sleep(ms, signal)
  }

  /** Registers an object that `close` closes. Returns a function that removes it. */
  registerClosable(closable: Closable): () => void {
    return this.#waits.registerClosable(closable)
  }

  /** Opens a separate, authenticated channel to an endpoint. The caller must close it. */
  openSeparateChannel(address: string): Channel {
    return this.#transport.connect(address, this.#channelOptions)
  }

  /**
   * Like {@link openSeparateChannel}, but without pings: after an unanswered one, grpc-js would hang
   * up although the process runs.
   */
  openLifelineChannel(address: string, onConnected: (ends: string) => void): Channel {
    const { keepAliveIntervalMs: _, ...options } = this.#channelOptions
    return this.#transport.connect(address, { ...options, onConnected })
  }

  /** Reads a path over HTTP from one endpoint, without retries. */
  async getText(address: string, path: string, options: RequestOptions): Promise<string> {
    this.assertOpen()
    const endpoint = this.endpoints.findByAddress(address)
    const timeoutMs = this.#resolveTimeoutMs(options)
    if (this.#getText === undefined)
      throw new ConclaveError(
        'unimplemented',
        `Could not read ${path} of ${address}: the client has a custom transport.`,
      )
    const ended = new AbortController()
    const text = this.#getText(endpoint.address, path, this.#channelOptions.tls, ended.signal)
    return this.#waits.withTimeout(text, timeoutMs, options.signal).finally(() => ended.abort())
  }

  /** Closes the connection and everything registered with it. Idempotent. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#waits.close(createError('closed'))
    this.endpoints.close()
    this.clusterGuard.close()
    this.clock.release?.()
  }

  #addAuthorization(transport: Transport): Transport {
    const { tokens, random, runningClock: clock } = this
    if (tokens === undefined) return transport
    return new AuthorizedTransport(transport, { tokens, clock, random, waits: this.#waits })
  }

  #attempt<Request, Response>(
    endpoint: Endpoint,
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
    intent: Intent,
    options: InternalRequestOptions,
    timeoutMs: number,
  ): Promise<Response> {
    const { signal, trace } = options
    if (trace !== undefined) {
      trace.endpoint = endpoint.address
      trace.tries++
    }
    const metadata = this.createMetadata(options)
    return new Promise((resolve, reject) => {
      // A pending read moves to another endpoint if this one turns out to be unhealthy.
      const leave = (error: RpcError) => {
        // A read for this very endpoint cannot move, so it waits as long as its caller allows.
        const waits = options.endpoint !== undefined && error.code === Status.DEADLINE_EXCEEDED
        if (!waits) end(false, reject, error)
      }
      const outgoing = endpoint.beginCall(intent === 'read' ? leave : undefined)
      const end = <T>(hasResponse: boolean, settle: (value: T) => void, value: T) => {
        outgoing.end(hasResponse)
        settle(value)
      }
      outgoing.channel
        .call(method, request, { signal, timeoutMs, ...(metadata !== undefined && { metadata }) })
        .then(
          (response) => {
            const settle = (isAdmitted: boolean) => {
              if (!isAdmitted)
                return end(true, reject, this.clusterGuard.createMismatchError(endpoint))
              endpoint.recordSuccess()
              end(true, resolve, response)
            }
            // An endpoint that the caller has chosen may belong to any cluster.
            const isAdmitted =
              options.endpoint !== undefined ||
              this.clusterGuard.admit(endpoint, readClusterId(response))
            if (typeof isAdmitted === 'boolean') settle(isAdmitted)
            else void isAdmitted.then(settle)
          },
          (error) => {
            const hasResponse =
              error instanceof RpcError && !error.neverSent && !isEndpointFailure(error)
            if (error instanceof RpcError) this.#updateEndpointHealth(endpoint, error, timeoutMs)
            end(hasResponse, reject, error)
          },
        )
    })
  }

  /**
   * Updates the health of an endpoint after a failed call. An endpoint that rejects a request has
   * responded, so it counts as healthy, unless it is a learner or has no leader.
   */
  #updateEndpointHealth(endpoint: Endpoint, error: RpcError, timeoutMs: number): void {
    if (this.#isClosed || error.code === Status.CANCELLED) return
    if (error.code === Status.DEADLINE_EXCEEDED && timeoutMs < STATUS_CHECK_INTERVAL_MS) {
      // So short a time limit proves nothing, and has ended the call before the usual check. A
      // connection that is still being established has its own time limit.
      if (!error.neverSent) endpoint.checkNow()
    } else if (isEndpointFailure(error) || error.neverSent || isLearnerRefusal(error)) {
      this.log.debug('endpoint failed', { endpoint: endpoint.address, error: error.details })
      endpoint.recordFailure(error)
    } else endpoint.recordSuccess()
  }

  #toConclaveError(
    error: RpcError,
    intent: Intent,
    signal: AbortSignal | undefined,
  ): ConclaveError {
    const failure = ConclaveError.from(error, intent)
    const { code, etcd, outcomeUnknown } = failure
    if (this.#isClosed)
      return createError('closed', { cause: error, outcomeUnknown, ...(etcd && { etcd }) })
    if (code === 'cancelled' && signal?.aborted)
      return createAbortError(signal.reason, outcomeUnknown)
    return failure
  }

  #resolveTimeoutMs({ timeoutMs = this.timeoutMs }: RequestOptions): number {
    return checkTimeoutMs(timeoutMs, 'timeoutMs')
  }
}

function ignoreBlock(): void {}

function readClusterId(response: unknown): bigint {
  return (response as { readonly header?: ResponseHeader }).header?.clusterId ?? 0n
}

/**
 * Returns the error of the last attempt. If that only says that connecting timed out, returns the
 * previous error, which may say why there is no connection.
 */
function chooseMoreSpecificError(last: RpcError, previous: RpcError | undefined): RpcError {
  const isConnectTimeout = last.neverSent && last.code === Status.DEADLINE_EXCEEDED
  return isConnectTimeout && previous?.neverSent ? previous : last
}
