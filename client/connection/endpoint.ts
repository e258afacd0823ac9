/** One of a client's endpoints: its channel and its health. */

import { type BackoffBounds, computeBackoffMs } from '../backoff.js'
import type { Telemetry } from '../calls/telemetry.js'
import { getRunningClock } from '../host/blocked-time.js'
import type { Clock, Timer } from '../host/clock.js'
import type { Random } from '../host/random.js'
import { isTlsFailure } from '../host/tls/failure.js'
import type { Channel, ChannelOptions, Transport } from '../host/transport.js'
import { etcdErrors } from '../wire/etcd-errors.js'
import { Maintenance } from '../wire/methods.js'
import { RpcError, Status } from '../wire/status.js'
import { isEndpointFailure, isNoLeaderRefusal, RETRY_DEFAULT } from './retry.js'

/**
 * Time without a response after which an endpoint with pending calls is checked, in milliseconds.
 */
export const STATUS_CHECK_INTERVAL_MS = 1_000
/** Longest check interval, in milliseconds. The interval doubles while the endpoint is healthy. */
const STATUS_CHECK_INTERVAL_MS_MAX = 8_000
/** Time limit for a status request, in milliseconds. */
export const STATUS_TIMEOUT_MS = 1_000
/**
 * How long other endpoints are preferred to one that has not responded to a status request, in
 * milliseconds.
 */
const UNRESPONSIVE_AVOID_MS = 2_000
/** Time for an election, after which a member that still has no leader is left, in milliseconds. */
const ELECTION_MS = 300
/** The same for the connections after that one, while none of them has found a leader. */
const RECONNECT: BackoffBounds = { minMs: 50, maxMs: 4_000 }
/** Time after which an endpoint in another cluster is tried again, in milliseconds. */
const EXCLUDED_MS = 30_000

/** Dependencies of an {@link Endpoint}. */
export interface EndpointOptions {
  readonly transport: Transport
  readonly channel: ChannelOptions
  readonly clock: Clock
  readonly random: Random
  readonly telemetry: Telemetry
  readonly backoff?: BackoffBounds | undefined
}

/**
 * Channel and the number of its pending calls, so that a replaced channel can be closed when its
 * last call has finished.
 */
interface CountedChannel {
  readonly channel: Channel
  /** Until this time, its first connection may still be on its way. */
  readonly connectsUntilMs: number
  openCalls: number
  /** Aborts to end its shared streams, although calls are pending. */
  readonly streams: AbortController
  /** Set from the time that a check for a leader is scheduled to its end. */
  leaderCheck: Timer | undefined
}

/** Pending call. */
export interface OutgoingCall {
  readonly channel: Channel
  /**
   * Records that the call has finished.
   *
   * @param hasResponse whether the endpoint has responded, even if it rejected the call.
   */
  end(hasResponse: boolean): void
}

/**
 * One of a client's endpoints.
 *
 * If a call gets no response, it may just be slow, or the member may be paused or partitioned. So
 * the client requests the status of a member that has pending calls but has sent no response for a
 * while:
 *
 * | status | consequence |
 * | --- | --- |
 * | has a leader | none; the next check follows after twice the interval |
 * | has no leader | the endpoint has failed: new calls and pending reads go to another endpoint; if that lasts, the connection is replaced, since the address may also lead to other members |
 * | no response | the same, and the connection is replaced, since it may be half-open |
 *
 * Pending writes are not moved, since the member may have received them.
 */
export class Endpoint {
  readonly address: string
  readonly #options: EndpointOptions
  readonly #isOnly: () => boolean
  #countedChannel: CountedChannel | undefined
  /** Replaced channels that still have calls. */
  readonly #retired = new Set<CountedChannel>()
  #failureCount = 0
  #blockedUntilMs = Number.NEGATIVE_INFINITY
  /** Until this time, other endpoints are preferred, because this one does not respond. */
  #avoidedUntilMs = Number.NEGATIVE_INFINITY
  #hasTlsFailure = false
  #lacksLeader = false
  /** Number of consecutive channels that were replaced because their member had no leader. */
  #leaderlessChannels = 0
  /**
   * The cluster that the member belonged to when it last responded; 0 before its first response.
   */
  clusterId = 0n
  #lastFailure: string | undefined
  /** Calls without a response. While there are any, a check is scheduled or in progress. */
  #pendingCalls = 0
  #checkIntervalMs = STATUS_CHECK_INTERVAL_MS
  #timer: Timer | undefined
  #isCheckingStatus = false
  /** Number of responses. If it does not change during a check interval, the status is checked. */
  #responseCount = 0
  /** For each pending read, the function that moves it to another endpoint. */
  readonly #waitingReads = new Set<(error: RpcError) => void>()
  #isClosed = false

  /** @param isOnly says whether the client has no other endpoint to turn to. */
  constructor(address: string, options: EndpointOptions, isOnly: () => boolean) {
    this.#isOnly = isOnly
    this.address = address
    this.#options = options
  }

  /** The channel, opened on first use. */
  get channel(): Channel {
    return this.#openChannel().channel
  }

  /** Aborts when the streams on {@link channel} should be opened again on a new one. */
  get streamSignal(): AbortSignal {
    return this.#openChannel().streams.signal
  }

  /** Milliseconds until the endpoint may be used; 0 if it may be used now. */
  get waitMs(): number {
    return Math.max(0, this.#blockedUntilMs - this.#options.clock.now())
  }

  /** For how many milliseconds other endpoints are preferred. */
  get avoidMs(): number {
    return Math.max(this.waitMs, this.#avoidedUntilMs - this.#options.clock.now())
  }

  /** Number of consecutive failures. */
  get failureCount(): number {
    return this.#failureCount
  }

  /** Whether the last attempt failed because of TLS. */
  get hasTlsFailure(): boolean {
    return this.#hasTlsFailure
  }

  /** Reason for the last failure; undefined if the endpoint has responded since. */
  get lastFailure(): string | undefined {
    return this.#lastFailure
  }

  /** Whether the member has responded that it has no leader. */
  get lacksLeader(): boolean {
    return this.#lacksLeader
  }

  /** Records a response. */
  recordSuccess(): void {
    this.#lacksLeader = false
    this.#failureCount = 0
    this.#lastFailure = undefined
    this.#hasTlsFailure = false
    this.#blockedUntilMs = Number.NEGATIVE_INFINITY
    this.#avoidedUntilMs = Number.NEGATIVE_INFINITY
  }

  /**
   * Records a failure, and blocks the endpoint for its back-off. Calls that fail at the same time
   * count as one failure.
   */
  recordFailure(error: RpcError): void {
    this.#hasTlsFailure = isTlsFailure(error)
    this.#lastFailure = error.details
    // A member that has reported a missing leader and then stops responding still counts as
    // leaderless. If connecting to it fails, the report is out of date.
    if (isNoLeaderRefusal(error)) this.#lacksLeader = true
    else if (error.neverSent) this.#lacksLeader = false
    if (isNoLeaderRefusal(error)) this.#scheduleLeaderCheck(ELECTION_MS)
    if (this.waitMs > 0) return
    const { clock, random, telemetry, backoff = RETRY_DEFAULT } = this.#options
    telemetry.recordEndpointFailure(this.address, error.details)
    this.#failureCount++
    this.#blockedUntilMs =
      clock.now() + computeBackoffMs(backoff, this.#failureCount - 1, 'half', random)
  }

  /**
   * Blocks the endpoint for {@link EXCLUDED_MS}, because it belongs to a different cluster from the
   * client's other endpoints.
   */
  exclude(error: RpcError): void {
    this.recordFailure(error)
    this.#blockedUntilMs = this.#options.clock.now() + EXCLUDED_MS
  }

  /**
   * Checks the member's status after one of its streams has been silent for too long. Without this
   * check, its other streams would break only when a ping times out.
   */
  suspect(): void {
    if (this.#isClosed) return
    this.#avoidedUntilMs = this.#options.clock.now() + STATUS_TIMEOUT_MS
    this.checkNow()
  }

  /** Checks the member's status, even if no call is pending. */
  checkNow(): void {
    if (this.#isClosed || this.#isCheckingStatus) return
    void this.#checkStatus(this.#responseCount, true)
  }

  /**
   * Starts a call on the current channel.
   *
   * @param leave moves a read to another endpoint. Called if this one turns out to be unhealthy.
   */
  beginCall(leave?: (error: RpcError) => void): OutgoingCall {
    const counted = this.#openChannel()
    counted.openCalls++
    if (leave !== undefined) this.#waitingReads.add(leave)
    if (this.#pendingCalls++ === 0) this.#scheduleCheck(STATUS_CHECK_INTERVAL_MS)
    let isOver = false
    const end = (hasResponse: boolean) => {
      if (isOver) return
      isOver = true
      if (leave !== undefined) this.#waitingReads.delete(leave)
      if (hasResponse) this.#responseCount++
      if (--this.#pendingCalls === 0) this.#cancelCheck()
      if (--counted.openCalls === 0 && this.#retired.delete(counted)) counted.channel.close()
    }
    return { channel: counted.channel, end }
  }

  /**
   * Retires an endpoint that the client no longer uses: its streams break, but its pending calls
   * can finish.
   */
  retire(): void {
    this.#isClosed = true
    this.#cancelCheck()
    this.#replaceChannel()
  }

  /** Closes the channel, which makes all pending calls fail. */
  close(): void {
    this.#isClosed = true
    this.#cancelCheck()
    this.#countedChannel?.leaderCheck?.cancel()
    this.#countedChannel?.channel.close()
    for (const { channel } of this.#retired) channel.close()
  }

  /** The address may be that of a load balancer, which leaves open connections where they are. */
  #scheduleLeaderCheck(delayMs: number): void {
    const counted = this.#countedChannel
    if (counted === undefined || this.#isClosed) return
    counted.leaderCheck ??= this.#options.clock.after(delayMs, async () => {
      const error = await findStatusError(counted.channel)
      counted.leaderCheck = undefined
      if (this.#isClosed || this.#countedChannel !== counted) return
      if (error === undefined) this.#leaderlessChannels = 0
      if (error === undefined || !isNoLeaderRefusal(error)) return
      this.#leaderlessChannels++
      this.#lacksLeader = true
      this.#replaceChannel()
      counted.streams.abort()
    })
  }

  #openChannel(): CountedChannel {
    if (this.#countedChannel !== undefined) return this.#countedChannel
    const { transport, channel, clock, random } = this.#options
    this.#countedChannel = {
      channel: transport.connect(this.address, channel),
      connectsUntilMs: clock.now() + (channel.connectTimeoutMs ?? 0),
      openCalls: 0,
      streams: new AbortController(),
      leaderCheck: undefined,
    }
    const count = this.#leaderlessChannels
    if (count > 0 && this.#isOnly())
      this.#scheduleLeaderCheck(computeBackoffMs(RECONNECT, count - 1, 'half', random))
    return this.#countedChannel
  }

  #replaceChannel(): void {
    const counted = this.#countedChannel
    if (counted === undefined) return
    this.#countedChannel = undefined
    counted.leaderCheck?.cancel()
    if (counted.openCalls === 0) counted.channel.close()
    else this.#retired.add(counted)
  }

  #scheduleCheck(silenceMs: number): void {
    if (this.#isClosed) return
    this.#checkIntervalMs = silenceMs
    const responses = this.#responseCount
    this.#timer = getRunningClock(this.#options.clock).after(silenceMs, () => {
      this.#timer = undefined
      if (this.#responseCount !== responses) this.#scheduleCheck(STATUS_CHECK_INTERVAL_MS)
      else if (!this.#isCheckingStatus) void this.#checkStatus(responses)
    })
  }

  #cancelCheck(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  /** @param responses value of {@link #responseCount} before the check. */
  async #checkStatus(responses: number, isSuspect = false): Promise<void> {
    this.#isCheckingStatus = true
    const counted = this.#openChannel()
    const error = await findStatusError(counted.channel)
    this.#isCheckingStatus = false
    this.#avoidedUntilMs =
      error?.code === Status.DEADLINE_EXCEEDED
        ? this.#options.clock.now() + UNRESPONSIVE_AVOID_MS
        : Number.NEGATIVE_INFINITY
    if (this.#isClosed || (this.#pendingCalls === 0 && !isSuspect)) return
    if (error === undefined || this.#responseCount !== responses) {
      if (this.#pendingCalls > 0 && this.#timer === undefined)
        this.#scheduleCheck(Math.min(this.#checkIntervalMs * 2, STATUS_CHECK_INTERVAL_MS_MAX))
      return
    }
    this.recordFailure(error)
    // A new channel would start a slow lookup or handshake all over again.
    const isConnecting =
      counted.channel.isConnecting ||
      (!isSuspect && error.neverSent && this.#options.clock.now() < counted.connectsUntilMs)
    if (
      error.code === Status.DEADLINE_EXCEEDED &&
      this.#countedChannel === counted &&
      !isConnecting
    )
      this.#replaceChannel()
    for (const leave of [...this.#waitingReads]) leave(error)
    if (this.#pendingCalls > 0 && this.#timer === undefined)
      this.#scheduleCheck(STATUS_CHECK_INTERVAL_MS)
  }
}

/** Requests a member's status. Returns undefined if the member responds and has a leader. */
async function findStatusError(channel: Channel): Promise<RpcError | undefined> {
  try {
    const { leader } = await channel.call(Maintenance.status, {}, { timeoutMs: STATUS_TIMEOUT_MS })
    if (leader !== 0n) return undefined
    return new RpcError(Status.UNAVAILABLE, etcdErrors.noLeader.text)
  } catch (error) {
    // An error in the response also proves that the member responds.
    return error instanceof RpcError && isEndpointFailure(error) ? error : undefined
  }
}
