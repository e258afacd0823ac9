/** Renews a client's leases on one shared stream. */

import { explainDenial } from '../calls/explain-denial.js'
import type { Telemetry } from '../calls/telemetry.js'
import type { Connection } from '../connection/connection.js'
import { isPermanentFailure } from '../connection/retry.js'
import { SharedStream, type SharedStreamListener } from '../connection/shared-stream.js'
import { ConclaveError, createError } from '../errors.js'
import { measureBlockedMs } from '../host/blocked-time.js'
import type { Timer } from '../host/clock.js'
import type { WaitingKeys } from '../host/renewal/waiting-keys.js'
import { throwLater } from '../typed-events.js'
import type { LeaseKeepAliveRequest, LeaseKeepAliveResponse } from '../wire/generated/rpc.js'
import { Lease } from '../wire/methods.js'
import { type RpcError, Status } from '../wire/status.js'
import { ThreadLeases } from './thread-leases.js'

/**
 * Callbacks for the renewal of a lease. An error thrown by a callback becomes an uncaught exception
 * and does not affect other leases.
 */
export interface KeepAliveListener {
  /**
   * Called when a renewal has been acknowledged.
   *
   * @param sentAtMs when the renewal was sent, on the client's monotonic clock. The lease does not
   *   expire before `sentAtMs + ttlSeconds * 1000`.
   */
  onRenewed?(sentAtMs: number, ttlSeconds: number): void
  /**
   * Called at most once, when the lease is lost or can no longer be renewed. Not called after
   * `close`.
   *
   * That happens when a whole TTL passes without a confirmed renewal, the lease does not exist, or
   * the client is closed. It also happens when a renewal is refused, for example because TLS or the
   * login fails, or the user may not write one of the keys of the lease.
   */
  onLost?(error: ConclaveError): void
  /**
   * @internal For how many milliseconds of a blocked event loop a thread renews the lease. Its
   *   renewals move `aliveUntilMs`, without calls to `onRenewed`. Default 0.
   */
  readonly blockedMsMax?: number | undefined
  /** @internal Whether to renew past the TTL, until a member reports that the lease is gone. */
  readonly ignoresExpiry?: boolean | undefined
  /** @internal Upper bound on the time between two renewals, in milliseconds. Default: TTL / 3. */
  readonly renewalMsMax?: number | undefined
  /** @internal Marks the pipeline's lease, which the thread renews if the client uses the thread. */
  readonly isPipeline?: boolean | undefined
}

/** Listener that is also called when a renewal is sent, to trace it. */
export interface RenewalListener extends KeepAliveListener {
  /** Called when a renewal is sent to this endpoint. */
  onSent?(endpoint: string): void
}

/** Renewal of a lease. */
export interface KeepAlive extends AsyncDisposable {
  /**
   * The lease cannot expire before this time on the client's monotonic clock. Undefined before the
   * first response, if the TTL is not known.
   */
  readonly aliveUntilMs: number | undefined
  /** @internal Set while a thread renews the lease during blocks. */
  readonly waitingKeys?: WaitingKeys | undefined
  /** @internal Whether that thread has tried to renew the lease since the last renewal, in vain. */
  readonly isUnanswered?: boolean | undefined
  /** Stops the renewal. The lease is not revoked. Idempotent. */
  close(): void
  /** Same as `close`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void>
}

/** When a lease was granted, and its TTL. */
export interface LeaseTiming {
  readonly ttlSeconds: number
  readonly grantedAtMs: number
}

/** The first endpoint has at most this time to respond, in milliseconds. */
const RENEWAL_TIMEOUT_MS_MAX = 2_000

/** After this many streams in a row without a response, the cluster counts as slow. */
const SILENT_STREAMS_MAX = 2

/** Maximum number of pending requests per lease. Additional renewals share the latest request. */
const PENDING_REQUESTS_MAX = 64

/** Request that has no response yet. */
interface RenewalRequest {
  /** Position among the requests for all leases. */
  readonly sequence: number
  readonly sentAtMs: number
  /** Renewals that wait for the response. */
  readonly renewals: Set<Renewal>
}

/**
 * Renews a client's leases.
 *
 * After a response, the lease is certain to exist until one TTL after the request was *sent*: the
 * server counts the TTL from when the request arrives, which is later. Responses arrive in order,
 * so each belongs to the oldest pending request for its lease.
 *
 * | time since the last acknowledged renewal | action |
 * | --- | --- |
 * | TTL / 3 | send the next renewal |
 * | another TTL / 6 (at most 2 s) without a response | send it to a second endpoint |
 * | the same time again | send it to a third endpoint, which has twice the time, and so on |
 * | TTL | report the lease as lost (`lease-expired`) |
 *
 * So three endpoints are tried within a TTL. A client with a single endpoint waits TTL / 3 (at most
 * 4 s) for a response, and then opens another stream. A response with a TTL of 0 means that the
 * lease does not exist (`lease-not-found`).
 *
 * On a slow link, changing endpoints would discard every response. An endpoint therefore has at least
 * twice the time of the last response, up to TTL / 2 or 2 s.
 */
export class KeepAliveHub implements SharedStreamListener<LeaseKeepAliveResponse> {
  /** Used by {@link Renewal}. */
  readonly threadLeases: ThreadLeases
  readonly #connection: Connection
  readonly #stream: SharedStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse>
  readonly #renewals = new Map<bigint, Set<Renewal>>()
  /** For each lease, the pending requests on the current stream, oldest first. */
  readonly #pendingRequests = new Map<bigint, RenewalRequest[]>()
  #sentCount = 0
  #lastResponseMs = 0
  /** Streams that were abandoned since the last response. */
  #silentStreams = 0
  #unregister: (() => void) | undefined

  constructor(connection: Connection) {
    this.#connection = connection
    this.threadLeases = new ThreadLeases(connection)
    this.#stream = new SharedStream(connection, Lease.leaseKeepAlive, {}, this)
  }

  /** Starts renewing a lease. The first renewal is sent at once. */
  add(
    id: bigint,
    granted: LeaseTiming | undefined,
    listener: RenewalListener,
    keyPrefix: Uint8Array = new Uint8Array(),
  ): KeepAlive {
    const renewal = new Renewal(this, this.#connection.clock, id, granted, listener, keyPrefix)
    const sameLease = this.#renewals.get(id)
    if (sameLease === undefined) this.#renewals.set(id, new Set([renewal]))
    else sameLease.add(renewal)
    this.#unregister ??= this.#connection.registerClosable({
      close: (error) => this.#failAll(error),
    })
    if (this.#stream.isOpen) renewal.send()
    else this.#stream.ensureOpen()
    return renewal
  }

  /** Returns the ids of the leases that are being renewed. */
  listLeases(): bigint[] {
    return [...this.#renewals.keys()]
  }

  /** Reports leases as lost, as after a TTL without a response. Used by the test clock. */
  expire(ids: readonly bigint[]): void {
    for (const renewal of this.#allRenewals())
      if (ids.includes(renewal.id)) renewal.fail(createError('lease-expired'))
  }

  /** Removes a renewal. Used by {@link Renewal}. */
  remove(renewal: Renewal): void {
    this.threadLeases.delete(renewal)
    const sameLease = this.#renewals.get(renewal.id)
    sameLease?.delete(renewal)
    if (sameLease?.size === 0) this.#renewals.delete(renewal.id)
    if (this.#renewals.size > 0) return
    this.#stream.release()
    this.#pendingRequests.clear()
    this.#unregister?.()
    this.#unregister = undefined
  }

  /**
   * Sends a request, or joins a pending one. Used by {@link Renewal}.
   *
   * @returns undefined if no stream is open.
   */
  send(renewal: Renewal): RenewalRequest | undefined {
    if (!this.#stream.isOpen) return undefined
    const { id } = renewal
    const sentAtMs = this.#connection.clock.now()
    const pending = this.#pendingRequests.get(id)
    if (pending !== undefined && pending.length >= PENDING_REQUESTS_MAX)
      return this.#shareRequest(pending, renewal)
    const request = { sequence: this.#sentCount++, sentAtMs, renewals: new Set([renewal]) }
    if (pending === undefined) this.#pendingRequests.set(id, [request])
    else pending.push(request)
    this.#stream.send({ ID: id })
    return request
  }

  /** Used by {@link Renewal}. */
  get telemetry(): Telemetry {
    return this.#connection.telemetry
  }

  /** Whether a stream is open. Used by {@link Renewal}. */
  get canSend(): boolean {
    return this.#stream.isOpen
  }

  /** Endpoint of the stream. Used by {@link Renewal}. */
  get address(): string {
    return this.#stream.address
  }

  /** Whether there is another endpoint. Used by {@link Renewal}. */
  get hasOtherEndpoint(): boolean {
    return this.#connection.endpoints.all.length > 1
  }

  /** Time that a response may well take, in milliseconds. Used by {@link Renewal}. */
  get slowResponseMs(): number {
    if (this.#silentStreams >= SILENT_STREAMS_MAX) return RENEWAL_TIMEOUT_MS_MAX
    return Math.min(2 * this.#lastResponseMs, RENEWAL_TIMEOUT_MS_MAX)
  }

  /** Reopens a stream that does not respond. Used by {@link Renewal}. */
  restartStream(): void {
    this.#silentStreams++
    for (const renewal of this.#allRenewals()) renewal.countTimeout()
    this.#stream.restart('keep-alives get no response')
  }

  onOpen(): void {
    for (const renewal of this.#allRenewals()) renewal.send()
  }

  onMessage({ ID, TTL }: LeaseKeepAliveResponse): void {
    // The request of a closed renewal stays in the list, since responses are matched to requests by
    // their order.
    const pending = this.#pendingRequests.get(ID)
    const oldest = pending?.shift()
    if (pending?.length === 0) this.#pendingRequests.delete(ID)
    if (oldest === undefined) return
    this.#silentStreams = 0
    this.#lastResponseMs = this.#measureWaitMs(oldest)
    for (const renewal of oldest.renewals) renewal.handleResponse(TTL)
  }

  isEndpointFault({ code }: RpcError): boolean {
    return code !== Status.PERMISSION_DENIED
  }

  onBroken(error: RpcError): boolean {
    // A server responds in order, and ends the stream at a lease that the user may not renew.
    const deniedId =
      error.code === Status.PERMISSION_DENIED ? this.#findOldestPendingId() : undefined
    this.#pendingRequests.clear()
    for (const renewal of this.#allRenewals()) renewal.dropRequest()
    if (!isPermanentFailure(error)) return true
    const failure = explainDenial(ConclaveError.from(error), Lease.leaseKeepAlive.path, {})
    if (deniedId === undefined) this.#failAll(failure)
    else for (const renewal of [...(this.#renewals.get(deniedId) ?? [])]) renewal.fail(failure)
    return deniedId !== undefined
  }

  #findOldestPendingId(): bigint | undefined {
    let oldest: { id: bigint; sequence: number } | undefined
    for (const [id, requests] of this.#pendingRequests) {
      const { sequence } = requests[0]!
      if (oldest === undefined || sequence < oldest.sequence) oldest = { id, sequence }
    }
    return oldest?.id
  }

  #shareRequest(pending: readonly RenewalRequest[], renewal: Renewal): RenewalRequest | undefined {
    if (this.#measureWaitMs(pending[0]!) >= RENEWAL_TIMEOUT_MS_MAX) {
      this.restartStream()
      return undefined
    }
    const newest = pending[pending.length - 1]!
    newest.renewals.add(renewal)
    return newest
  }

  /** Returns for how long the event loop has run since a request was sent. */
  #measureWaitMs({ sentAtMs }: RenewalRequest): number {
    const { clock } = this.#connection
    return clock.now() - sentAtMs - measureBlockedMs(clock, sentAtMs)
  }

  #allRenewals(): Renewal[] {
    return [...this.#renewals.values()].flatMap((sameLease) => [...sameLease])
  }

  #failAll(error: ConclaveError): void {
    for (const renewal of this.#allRenewals()) renewal.fail(error)
  }
}

class Renewal implements KeepAlive {
  readonly id: bigint
  readonly #hub: KeepAliveHub
  readonly #clock: Connection['clock']
  readonly #listener: RenewalListener
  readonly #keyPrefix: Uint8Array
  /** TTL in milliseconds; undefined until it is known. */
  #ttlMs: number | undefined
  /** When the last acknowledged renewal, or the grant, was sent. */
  #confirmedSentAtMs: number
  /** The pending request, of which there is at most one. */
  #pendingRequest: RenewalRequest | undefined
  /** How many endpoints have failed to respond in time since the last response. */
  #timeoutCount = 0
  #timer: Timer | undefined
  #isClosed = false

  constructor(
    hub: KeepAliveHub,
    clock: Connection['clock'],
    id: bigint,
    granted: LeaseTiming | undefined,
    listener: RenewalListener,
    keyPrefix: Uint8Array,
  ) {
    this.#keyPrefix = keyPrefix
    this.#hub = hub
    this.#clock = clock
    this.id = id
    this.#listener = listener
    this.#ttlMs = granted && granted.ttlSeconds * 1000
    this.#confirmedSentAtMs = granted?.grantedAtMs ?? clock.now()
    this.#updateThread()
    this.#scheduleTimer()
  }

  get aliveUntilMs(): number | undefined {
    if (this.#ttlMs === undefined) return undefined
    const ownMs = this.#confirmedSentAtMs + this.#ttlMs
    const times = this.#hub.threadLeases.getTimes(this)
    return times === undefined || times.isGone ? ownMs : Math.max(ownMs, times.threadAliveUntilMs)
  }

  get waitingKeys(): WaitingKeys | undefined {
    return this.#hub.threadLeases.getWaitingKeys(this)
  }

  get isUnanswered(): boolean {
    return (this.#hub.threadLeases.getTimes(this)?.unansweredAtMs ?? 0) > this.#confirmedSentAtMs
  }

  /** Whether a request is pending. */
  get hasPendingRequest(): boolean {
    return this.#pendingRequest !== undefined
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#timer?.cancel()
    this.#pendingRequest?.renewals.delete(this)
    this.#hub.remove(this)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close()
  }

  /** Sends a request unless one is pending. */
  send(): void {
    if (this.#isClosed || this.hasPendingRequest) return
    const request = this.#hub.send(this)
    if (request !== undefined) {
      this.#pendingRequest = request
      this.#listener.onSent?.(this.#hub.address)
    }
    this.#scheduleTimer()
  }

  /** Counts the endpoint as one that has not responded in time. */
  countTimeout(): void {
    if (this.hasPendingRequest) this.#timeoutCount++
  }

  /** Discards the pending request after its stream has broken. */
  dropRequest(): void {
    this.#pendingRequest = undefined
    this.#scheduleTimer()
  }

  handleResponse(ttlSeconds: number): void {
    if (this.#isClosed) return
    const { sentAtMs } = this.#pendingRequest!
    this.#pendingRequest = undefined
    this.#timeoutCount = 0
    if (ttlSeconds <= 0) {
      this.fail(createError('lease-not-found'))
      return
    }
    this.#ttlMs = ttlSeconds * 1000
    this.#confirmedSentAtMs = sentAtMs
    this.#updateThread()
    this.#scheduleTimer()
    this.#hub.telemetry.recordLeaseRenewal(this.id, ttlSeconds)
    this.#notify(() => this.#listener.onRenewed?.(sentAtMs, ttlSeconds))
  }

  fail(error: ConclaveError): void {
    if (this.#isClosed) return
    this.close()
    this.#hub.telemetry.recordLeaseLoss(this.id, error.code)
    this.#notify(() => this.#listener.onLost?.(error))
  }

  #updateThread(): void {
    const ttlMs = this.#ttlMs
    if (ttlMs === undefined) return
    const blockedMsMax = this.#listener.isPipeline ? 'longest' : (this.#listener.blockedMsMax ?? 0)
    const aliveUntilMs = this.#confirmedSentAtMs + ttlMs
    const { threadLeases, address } = this.#hub
    threadLeases.set(
      this,
      { id: this.id, ttlMs, aliveUntilMs, blockedMsMax, keyPrefix: this.#keyPrefix },
      address,
    )
  }

  #notify(call: () => void): void {
    try {
      call()
    } catch (error) {
      throwLater(error)
    }
  }

  /** Schedules the next renewal, timeout or loss, whichever comes first. */
  #scheduleTimer(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    const dueMs = Math.min(this.#nextActionAtMs, this.#expiresAtMs)
    if (this.#isClosed || dueMs === Number.POSITIVE_INFINITY) return
    this.#timer = this.#clock.after(Math.max(0, dueMs - this.#clock.now()), () => this.#onTimer())
  }

  /** When to report the lease as expired. */
  get #expiresAtMs(): number {
    const { aliveUntilMs } = this
    if (this.#listener.ignoresExpiry || aliveUntilMs === undefined) return Number.POSITIVE_INFINITY
    if (!this.#listener.isPipeline) return aliveUntilMs
    // The members check this lease themselves, so the responses to its writes may be read first.
    return aliveUntilMs + measureBlockedMs(this.#clock, aliveUntilMs - this.#ttlMs!)
  }

  /** When to send the next request, or when the pending one times out. */
  get #nextActionAtMs(): number {
    const sentAtMs = this.#pendingRequest?.sentAtMs
    if (sentAtMs !== undefined)
      return sentAtMs + this.#renewalTimeoutMs + measureBlockedMs(this.#clock, sentAtMs)
    // While no stream is open, no request is scheduled. One is sent as soon as a stream opens.
    if (!this.#hub.canSend || this.#ttlMs === undefined) return Number.POSITIVE_INFINITY
    const { renewalMsMax = this.#ttlMs } = this.#listener
    return this.#confirmedSentAtMs + Math.min(this.#ttlMs / 3, renewalMsMax)
  }

  /** Time limit for a response from the current endpoint, in milliseconds. */
  get #renewalTimeoutMs(): number {
    const ttlMs = this.#ttlMs ?? Number.POSITIVE_INFINITY
    const usualMs = this.#hub.hasOtherEndpoint
      ? Math.min(ttlMs / 6, RENEWAL_TIMEOUT_MS_MAX) * 2 ** Math.max(0, this.#timeoutCount - 1)
      : Math.min(ttlMs / 3, 2 * RENEWAL_TIMEOUT_MS_MAX)
    // After a long outage, one silent endpoint must not use up the TTL that a new leader grants.
    return Math.min(ttlMs / 2, Math.max(usualMs, this.#hub.slowResponseMs))
  }

  #onTimer(): void {
    const now = this.#clock.now()
    if (this.#hub.threadLeases.getTimes(this)?.isGone) this.fail(createError('lease-not-found'))
    else if (now >= this.#expiresAtMs) this.fail(createError('lease-expired'))
    else if (now < this.#nextActionAtMs) this.#scheduleTimer()
    else if (this.hasPendingRequest) this.#hub.restartStream()
    else this.send()
  }
}
