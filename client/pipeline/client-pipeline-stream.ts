/** The client side of the pipeline, the stream that a client's calls share. */

import type { Connection } from '../connection/connection.js'
import { isPermanentFailure } from '../connection/retry.js'
import { SharedStream, type SharedStreamListener } from '../connection/shared-stream.js'
import { ConclaveError } from '../errors.js'
import type { Clock, Timer } from '../host/clock.js'
import { createMissingRouteError } from '../host/grpc/missing-route.js'
import type { Channel } from '../host/transport.js'
import { findEtcdErrorName } from '../wire/etcd-errors.js'
import type {
  PipelineRequest,
  PipelineResponse,
  PipelineWelcome,
} from '../wire/generated/pipeline.js'
import { Pipeline } from '../wire/methods.js'
import { RpcError, Status } from '../wire/status.js'
import { CallQueue } from './call-queue.js'
import { moveToLeader } from './leader-move.js'
import type { LeaderPreference } from './leader-preference.js'
import type { PendingCall } from './pending-call.js'
import { PipelineBatcher } from './pipeline-batcher.js'
import {
  type PipelineSession,
  type PipelineSessionListener,
  PipelineSessionManager,
  type PipelineSessionManagerOptions,
} from './pipeline-session.js'
import { ResponseTimeout } from './response-timeout.js'
import { RouteCheck } from './route-check.js'

/**
 * Shortest interval between two deadline checks, per queued call, in milliseconds. Each check
 * visits the whole queue, so a longer queue is checked less often.
 */
const CHECK_INTERVAL_MS_PER_CALL = 0.001

/** Handles the state of the pipeline. Callbacks must not throw. */
export interface PipelineStreamListener {
  /** Whether callers are waiting for `ready()`. */
  readonly hasReadyWaiters: boolean
  /** Called when a server has accepted the stream with its first message, the welcome. */
  onWelcome(): void
  /**
   * Called when the server does not support the pipeline. If a server has accepted a stream before,
   * called only when none of the client's endpoints supports the pipeline any longer.
   */
  onNotOffered(error: RpcError): void
  /**
   * Called when the server permanently rejects all calls, for example because of the credentials.
   */
  onRefused(error: RpcError): void
  /**
   * Called with calls that cannot be sent, because the server does not grant a session, or because
   * a lost session cannot be revoked.
   */
  onSessionUnavailable(calls: readonly PendingCall[], error: ConclaveError): void
}

/**
 * Sends a client's calls on one stream. If the stream breaks, calls without a response are sent
 * again. A write then has the same sequence number, so it is applied only once.
 *
 * Writes need a session: a lease whose id identifies the client, and with which the server records
 * the sequence numbers. The session is granted before the first write, and the stream is reopened
 * with it. If a lost session may still exist, no stream is opened until it has been revoked: its
 * pending writes could be applied after later calls.
 *
 * | failure | consequence |
 * | --- | --- |
 * | a proxy has no route | like any other failure, until the proxy forwards etcd's methods |
 * | UNIMPLEMENTED before any welcome | no pipeline; the listener decides how to send the calls |
 * | UNIMPLEMENTED later | use the next endpoint; if all endpoints report it, the listener decides |
 * | lease not found | the session is lost |
 * | INVALID_ARGUMENT | the session cannot be continued, and is revoked |
 * | message too large | the largest call fails, and an empty one is sent with its sequence number |
 * | PERMISSION_DENIED, UNAUTHENTICATED | all calls fail |
 * | any other | use the next endpoint, and send all calls without a response again, in order |
 */
export class ClientPipelineStream
  implements SharedStreamListener<PipelineResponse>, PipelineSessionListener
{
  readonly #connection: Connection
  readonly #listener: PipelineStreamListener
  readonly #sessionManager: PipelineSessionManager
  readonly #stream: SharedStream<PipelineRequest, PipelineResponse>
  readonly #routeCheck: RouteCheck
  readonly #queue = new CallQueue()
  readonly #deadlineTimer: DeadlineTimer
  readonly #responseTimeout: ResponseTimeout
  /** Undefined if the stream stays on a follower. */
  readonly #leaderPreference: LeaderPreference | undefined
  /** Session of the open stream. */
  #session: PipelineSession | undefined
  /** Undefined until the server has accepted the stream. */
  #batcher: PipelineBatcher | undefined
  /** Whether a server has ever accepted a stream. */
  #hasBeenWelcomed = false
  /** Endpoints that have reported UNIMPLEMENTED since a server last accepted a stream. */
  readonly #endpointsWithoutPipeline = new Set<string>()
  /** Endpoints found to lack completed writes since a server last accepted a stream. */
  readonly #outdatedEndpoints = new Set<string>()
  /** Why there is no stream or no session. */
  #lastError: RpcError | undefined
  /** Time of the last deadline check, on the monotonic clock. */
  #checkedAtMs = 0
  /** Number of calls that have been aborted since the queue was last cleaned up. */
  #abandonedCallCount = 0
  readonly #removeResetListener: () => void

  constructor(
    connection: Connection,
    listener: PipelineStreamListener,
    session: Pick<PipelineSessionManagerOptions, 'ttlSeconds' | 'keepAlive'>,
    leaderPreference: LeaderPreference | undefined,
  ) {
    this.#leaderPreference = leaderPreference
    this.#connection = connection
    this.#routeCheck = new RouteCheck(connection)
    this.#listener = listener
    this.#sessionManager = new PipelineSessionManager({ ...session, connection, listener: this })
    this.#stream = new SharedStream(connection, Pipeline.open, {}, this)
    this.#deadlineTimer = new DeadlineTimer(connection.runningClock, () => this.#checkDeadlines())
    this.#responseTimeout = new ResponseTimeout(connection.runningClock)
    // Deferred, so that the response that revealed the replacement is delivered first.
    this.#removeResetListener = connection.store.onReset(() =>
      connection.clock.soon(() => this.#discardSession()),
    )
  }

  /** Endpoint of the current stream; undefined if no server has accepted it. */
  get address(): string | undefined {
    return this.#batcher && this.#stream.address
  }

  /** Why calls cannot be sent; undefined if they can. */
  get lastError(): RpcError | undefined {
    // The error is reported only for calls that were never sent, so all of them can be treated like
    // reads.
    return this.#lastError && this.#connection.explainFailure(this.#lastError, 'read')
  }

  /** Opens a stream if there is none. */
  ensureOpen(): void {
    if (this.#sessionManager.isRevokePending) this.#sessionManager.ensureSession()
    else this.#stream.ensureOpen()
  }

  /** Queues a call. Returns false if the queue is full. */
  add(call: PendingCall): boolean {
    if (!this.#queue.add(call)) return false
    this.#deadlineTimer.schedule(
      Math.max(
        call.deadlineMs,
        this.#checkedAtMs + this.#queue.length * CHECK_INTERVAL_MS_PER_CALL,
      ),
    )
    if (this.#batcher === undefined) this.ensureOpen()
    else this.#batcher.onQueued(call)
    return true
  }

  /**
   * Closes the stream and the session. Returns the remaining calls, oldest first.
   *
   * @param openChannel opens the channel for revoking the session. Default: the session expires.
   */
  end(openChannel?: (address: string) => Channel): PendingCall[] {
    const address = this.#sessionManager.current && this.address
    this.#closeStream()
    this.#deadlineTimer.cancel()
    this.#removeResetListener()
    this.#sessionManager.close(address === undefined ? undefined : openChannel?.(address))
    return this.#queue.remove(() => true)
  }

  /**
   * Makes all calls fail. Writes that have been sent stay in the queue, since the server expects
   * their sequence numbers.
   */
  failAll(error: RpcError): void {
    for (const call of this.#queue) call.failUnanswered(error)
    this.#queue.remove((call) => call.isDroppable)
  }

  /** Called when a caller has aborted its call. */
  onCallAbandoned(): void {
    this.#abandonedCallCount++
    // Many calls may be aborted at once, so the queue is cleaned up only when half of it is
    // abandoned.
    if (2 * this.#abandonedCallCount < this.#queue.length) return
    this.#abandonedCallCount = 0
    this.#queue.remove((call) => call.isDroppable)
    if (this.#isStreamNeeded) return
    this.#deadlineTimer.cancel()
    if (this.#batcher === undefined) this.#stream.release()
  }

  onOpen(): void {
    this.#session = this.#sessionManager.current
    this.#startResponseTimeout()
    const {
      id: session = 0n,
      grantedIndex = 0,
      answeredSequence: answered = 0,
    } = this.#session ?? {}
    this.#stream.send({ hello: { session, grantedIndex, answered, acceptsRangeParts: true } })
  }

  onMessage(response: PipelineResponse): void {
    this.#responseTimeout.restart()
    if (response.welcome !== undefined) this.#handleWelcome(response.welcome)
    // A message without answers belongs to a large read. Only closing the stream cancels that.
    else if (response.answers.length === 0 && this.#queue.canSkipOldest) this.#reopen()
    else this.#handleAnswers(response)
  }

  onDrain(): void {
    this.#responseTimeout.restart()
    this.#batcher?.onDrain()
  }

  isEndpointFault(error: RpcError): boolean {
    if (this.#routeCheck.mayPass(error, this.#stream.address)) return true
    if (error.code === Status.UNIMPLEMENTED) return this.#hasBeenWelcomed
    return !(isPermanentFailure(error) || isLeaseNotFound(error) || isOversized(error))
  }

  onBroken(error: RpcError): boolean {
    if (this.#routeCheck.mayPass(error, this.#stream.address)) {
      this.#routeCheck.start(this.#stream.address)
      return this.onBroken(createMissingRouteError())
    }
    this.#requeueCalls()
    if (this.isEndpointFault(error)) this.#lastError = error
    if (error.code === Status.UNIMPLEMENTED) return this.#handleUnimplemented(error)
    if (isPermanentFailure(error)) {
      this.failAll(error)
      this.#listener.onRefused(error)
      return false
    }
    const session = this.#session
    if (session && isLeaseNotFound(error)) this.#sessionManager.discard(session, true)
    else if (session && error.code === Status.INVALID_ARGUMENT)
      this.#sessionManager.discard(session, false)
    else if (isOversized(error)) this.#failLargestCall(error)
    return this.#isStreamNeeded && !this.#sessionManager.isRevokePending
  }

  needsSession(): boolean {
    return this.#queue.needsSession
  }

  needsSessionEnd(): boolean {
    return this.#isStreamNeeded
  }

  onSessionEnded(): void {
    if (this.#isStreamNeeded) this.#stream.ensureOpen()
  }

  onSessionGranted(): void {
    this.#lastError = undefined
    this.#reopen()
  }

  onSessionRenewed(): void {
    if (this.#queue.waitingCount > 0) this.#batcher?.scheduleFlush()
  }

  onSessionDelayed(error: ConclaveError): void {
    this.#lastError = createRpcError(error)
  }

  onSessionRefused(error: ConclaveError): void {
    const { isRevokePending } = this.#sessionManager
    this.#listener.onSessionUnavailable(
      this.#queue.remove((call) => isRevokePending || call.needsNumber),
      error,
    )
    if (isRevokePending) this.#listener.onRefused(createRpcError(error))
    this.#batcher?.flush()
  }

  onSessionLost(session: PipelineSession): void {
    if (this.#session === session) this.#stream.release()
    this.#requeueCalls()
    const why = new RpcError(Status.UNAVAILABLE, "the client's session has ended")
    for (const call of this.#queue.remove(({ sequence }) => sequence !== 0))
      call.failUnanswered(why)
    if (this.#isStreamNeeded) this.ensureOpen()
  }

  #handleAnswers(response: PipelineResponse): void {
    const batcher = this.#batcher
    const session = this.#session
    const answeredBefore = session?.answeredSequence
    if (!batcher?.handleResponse(response)) {
      this.#stream.restart('unexpected response')
      return
    }
    this.#responseTimeout.resetDuration()
    // Reads do not move the stream: followers take the work of reading off the leader.
    if (session === undefined || session.answeredSequence === answeredBefore) return
    if (!this.#leaderPreference?.recordWrites(response)) return
    const stream = this.#stream
    void this.#leaderPreference.findLeader(stream.address, response).then((leader) => {
      if (leader === undefined) return
      moveToLeader({ leader, stream, batcher, session, onMoved: () => this.#requeueCalls() })
    })
  }

  #handleWelcome({ applied, callsMax, bytesMax, grantedIndex }: PipelineWelcome): void {
    if (!this.#verifySession(applied)) return
    if (this.#session !== undefined) this.#session.grantedIndex = grantedIndex
    const batcher = new PipelineBatcher({
      connection: this.#connection,
      stream: this.#stream,
      queue: this.#queue,
      window: { callsMax, bytesMax },
      session: this.#session,
      onFirstSent: () => this.#startResponseTimeout(),
      onSessionNeeded: () => this.#sessionManager.ensureSession(),
    })
    this.#batcher = batcher
    this.#hasBeenWelcomed = true
    this.#routeCheck.reset()
    this.#endpointsWithoutPipeline.clear()
    this.#outdatedEndpoints.clear()
    this.#lastError = undefined
    this.#connection.telemetry.recordPipelineOpen(this.#stream.address)
    this.#listener.onWelcome()
    batcher.flush()
  }

  /**
   * Checks that the last write that the member has applied is consistent with the session. If it is
   * not, closes the stream and returns false.
   */
  #verifySession(applied: number): boolean {
    const session = this.#session
    if (this.#batcher !== undefined) this.#stream.restart('unexpected welcome')
    else if (session !== undefined && applied > session.lastSequence)
      // The member has applied more writes than this client has sent, so another client must be
      // using the session.
      this.#sessionManager.discard(session, false)
    else if (session !== undefined && applied < session.answeredSequence)
      this.#handleOutdatedMember(session)
    else return true
    return false
  }

  /**
   * Handles a member that lacks writes which have already succeeded. If every member lacks them,
   * the cluster has been restored from an older state, and the session is discarded.
   */
  #handleOutdatedMember(session: PipelineSession): void {
    this.#outdatedEndpoints.add(this.#stream.address)
    const { all } = this.#connection.endpoints
    if (all.every(({ address }) => this.#outdatedEndpoints.has(address))) {
      this.#outdatedEndpoints.clear()
      this.#sessionManager.discard(session, false)
    } else this.#stream.restart('the member is behind')
  }

  /** Called when the store has been replaced: its session may be out of date or missing. */
  #discardSession(): void {
    const { current } = this.#sessionManager
    if (current !== undefined) this.#sessionManager.discard(current, false)
  }

  /** Reopens the stream with the current session. */
  #reopen(): void {
    this.#closeStream()
    if (this.#isStreamNeeded) this.#stream.ensureOpen()
  }

  /** Closes the stream without marking its endpoint as failed. */
  #closeStream(): void {
    this.#stream.release()
    this.#requeueCalls()
  }

  /** Requeues the calls of a closed stream. */
  #requeueCalls(): void {
    this.#batcher?.end()
    this.#batcher = undefined
    this.#queue.requeueSent()
  }

  #handleUnimplemented(error: RpcError): boolean {
    this.#endpointsWithoutPipeline.add(this.#stream.address)
    const { all } = this.#connection.endpoints
    const isMixed =
      this.#hasBeenWelcomed &&
      !all.every(({ address }) => this.#endpointsWithoutPipeline.has(address))
    if (!isMixed) this.#listener.onNotOffered(error)
    return isMixed && this.#isStreamNeeded
  }

  /**
   * Makes the largest call fail after the server has rejected a message because of its size.
   * Messages with several calls are small, so the message must have contained a single large call.
   */
  #failLargestCall(error: RpcError): void {
    let largest: PendingCall | undefined
    for (const call of this.#queue)
      if (call.sendCount > 0 && call.bytes.length > (largest?.bytes.length ?? 0)) largest = call
    // If the call has been sent more than once, a member with a higher limit may have applied it.
    if (largest !== undefined && largest.sendCount > 1) largest.failUnanswered(error)
    largest?.fail(ConclaveError.from(error))
    largest?.releasePayload()
  }

  /** Whether calls or callers of `ready()` need a stream. */
  get #isStreamNeeded(): boolean {
    return this.#queue.length > 0 || this.#listener.hasReadyWaiters
  }

  /** Whether the server still has to accept the stream or respond to a call. */
  get #isResponseExpected(): boolean {
    if (!this.#stream.isOpen) return false
    return this.#queue.sentCount > 0 || (this.#batcher === undefined && this.#isStreamNeeded)
  }

  /** Starts the response timeout. */
  #startResponseTimeout(): void {
    this.#responseTimeout.restart()
    this.#deadlineTimer.schedule(this.#responseTimeout.expiresAtMs)
  }

  /** Checks the deadlines of calls and the response timeout. */
  #checkDeadlines(): void {
    const nowMs = this.#connection.runningClock.now()
    this.#checkedAtMs = nowMs
    const dueMs = this.#queue.expire(nowMs, this.lastError)
    if (this.#isResponseExpected && nowMs >= this.#responseTimeout.expiresAtMs) {
      this.#responseTimeout.doubleDuration()
      this.#stream.restart('no response')
    }
    this.#deadlineTimer.schedule(
      Math.max(dueMs, nowMs + this.#queue.length * CHECK_INTERVAL_MS_PER_CALL),
    )
    if (this.#isResponseExpected) this.#deadlineTimer.schedule(this.#responseTimeout.expiresAtMs)
  }
}

function createRpcError({ etcd, message }: ConclaveError): RpcError {
  return new RpcError(etcd?.status ?? Status.UNAVAILABLE, etcd?.text ?? message)
}

function isLeaseNotFound(error: RpcError): boolean {
  return findEtcdErrorName(error.details) === 'leaseNotFound'
}

function isOversized(error: RpcError): boolean {
  return ConclaveError.from(error).code === 'request-too-large'
}

/** Fires at the earliest scheduled time. The callback must then schedule the next one. */
class DeadlineTimer {
  readonly #clock: Clock
  readonly #onDue: () => void
  #timer: Timer | undefined
  #dueMs = Number.POSITIVE_INFINITY

  constructor(clock: Clock, onDue: () => void) {
    this.#clock = clock
    this.#onDue = onDue
  }

  /**
   * Schedules the callback for `dueMs` on the monotonic clock, unless it is already scheduled for
   * an earlier time. Infinity has no effect.
   */
  schedule(dueMs: number): void {
    if (dueMs >= this.#dueMs) return
    this.#timer?.cancel()
    this.#dueMs = dueMs
    this.#timer = this.#clock.after(Math.max(0, dueMs - this.#clock.now()), () => {
      this.#dueMs = Number.POSITIVE_INFINITY
      this.#onDue()
    })
  }

  /** Cancels the scheduled callback. */
  cancel(): void {
    this.#timer?.cancel()
    this.#dueMs = Number.POSITIVE_INFINITY
  }
}
