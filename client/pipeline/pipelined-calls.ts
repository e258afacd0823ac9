/** Sends calls over the pipeline if the server supports it, and as unary requests otherwise. */

import type { Calls, InternalRequestOptions } from '../calls/calls.js'
import type { Connection } from '../connection/connection.js'
import { ConclaveError, createAbortError, createError, type Intent } from '../errors.js'
import { cancelled, deadlineExceeded } from '../host/calls/failure.js'
import { randomId } from '../host/random.js'
import type { Lease } from '../lease/granted-lease.js'
import type { KeepAlive, KeepAliveListener } from '../lease/keep-alive.js'
import type { RequestOptions } from '../options/request-options.js'
import type { Init } from '../wire/codec.js'
import type { Method } from '../wire/method.js'
import { KV, Lease as LeaseMethods, Maintenance } from '../wire/methods.js'
import type { RpcError } from '../wire/status.js'
import { type CallKind, findCallKind } from './call-kinds.js'
import { CALLS_BYTES_MAX } from './call-queue.js'
import { ClientPipelineStream, type PipelineStreamListener } from './client-pipeline-stream.js'
import { type Guarantees, PIPELINED, type PipelineMode, UNARY, UNSETTLED } from './guarantees.js'
import { LeaderPreference } from './leader-preference.js'
import { PendingCall } from './pending-call.js'

/** Options for {@link PipelinedCalls}. */
export interface PipelinedCallsOptions {
  readonly connection: Connection
  readonly mode: Exclude<PipelineMode, 'off'>
  /** TTL of the session in seconds. */
  readonly sessionTtlSeconds: number
  /** Whether the stream moves from a follower to the leader. */
  readonly preferLeader: boolean
  /** Renews a lease. */
  readonly keepAlive: (lease: Lease, listener: KeepAliveListener) => KeepAlive
}

/** Shared by calls without options. */
const NO_OPTIONS: InternalRequestOptions = {}

/**
 * Sends a client's calls. If the server does not support the pipeline, mode `auto` sends them as
 * unary requests; with mode `require`, they fail with `unimplemented`.
 */
export class PipelinedCalls implements Calls, PipelineStreamListener {
  readonly #options: PipelinedCallsOptions
  readonly #connection: Connection
  readonly #stream: ClientPipelineStream
  #guarantees = UNSETTLED
  readonly #onCallAbandoned = () => this.#stream.onCallAbandoned()
  /** Callers of `ready()`. */
  readonly #readyWaiters = new Set<(error: Error | undefined) => void>()

  constructor(options: PipelinedCallsOptions) {
    const { connection, sessionTtlSeconds: ttlSeconds, keepAlive } = options
    this.#options = options
    this.#connection = connection
    const preference = options.preferLeader ? new LeaderPreference(connection) : undefined
    this.#stream = new ClientPipelineStream(connection, this, { ttlSeconds, keepAlive }, preference)
    connection.registerClosable({ close: () => this.#close() })
  }

  /** Guarantees for calls; unknown until the client has learned whether there is a pipeline. */
  get guarantees(): Guarantees {
    return this.#guarantees
  }

  call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
    intent: Intent,
    options: InternalRequestOptions = NO_OPTIONS,
  ): Promise<Response> {
    const kind = this.#guarantees === UNARY ? undefined : findCallKind(method.path)
    if (kind === undefined || !canPipeline(method, request, options))
      return this.#connection.call(method, request, intent, options)
    return new Promise<Response>((resolve, reject) => {
      this.#connection.assertOpen()
      const { signal } = options
      if (signal?.aborted) throw createAbortError(signal.reason)
      const call = new PendingCall({
        kind,
        isNumbered: kind.isNumbered(request),
        bytes: this.#encode(kind, request),
        intent,
        deadlineMs:
          this.#connection.runningClock.now() + (options.timeoutMs ?? this.#connection.timeoutMs),
        options,
        resolve,
        reject,
        onAbandoned: this.#onCallAbandoned,
      })
      if (call.sizeBytes > CALLS_BYTES_MAX) call.fail(createTooLargeError(call.sizeBytes))
      else if (!this.#stream.add(call)) call.fail(createError('too-many-requests'))
    })
  }

  /**
   * Connects to the cluster, and resolves with the guarantees.
   *
   * @throws {ConclaveError} `unavailable`, `unimplemented` with mode `require`, `closed`,
   *   `cancelled`.
   */
  async ready(options: RequestOptions): Promise<Guarantees> {
    this.#connection.assertOpen()
    if (this.#guarantees !== UNARY && this.#stream.address === undefined)
      await this.#waitForServer(options)
    if (this.#guarantees === UNARY)
      await this.#connection.call(Maintenance.status, {}, 'read', options)
    return this.#guarantees
  }

  get hasReadyWaiters(): boolean {
    return this.#readyWaiters.size > 0
  }

  onWelcome(): void {
    this.#guarantees = PIPELINED
    this.#notifyReadyWaiters(undefined)
  }

  onNotOffered(error: RpcError): void {
    if (this.#options.mode === 'require') {
      this.#stream.failAll(error)
      this.#notifyReadyWaiters(error)
      return
    }
    this.#guarantees = UNARY
    for (const call of this.#stream.end())
      if (call.mayHaveHappened) call.failUnanswered(error)
      else this.#sendUnary(call)
    this.#notifyReadyWaiters(undefined)
  }

  onRefused(error: RpcError): void {
    this.#notifyReadyWaiters(error)
  }

  onSessionUnavailable(calls: readonly PendingCall[], error: ConclaveError): void {
    // If the database is full, the cluster does not grant the lease for a session. Unary requests
    // need no session, so deletes and compactions can still free space.
    const isFull = error.code === 'no-space' && this.#options.mode === 'auto'
    for (const call of calls)
      if (isFull) this.#sendUnary(call)
      else call.fail(error)
  }

  /** Sends a queued call as a unary request. */
  #sendUnary(call: PendingCall): void {
    if (call.isSettled) return
    const { kind, bytes, intent, deadlineMs, options } = call
    const timeoutMs = Math.max(1, deadlineMs - this.#connection.runningClock.now())
    const request = kind.decode(bytes) as Init<unknown>
    const result = this.#connection.call(kind.method, request, intent, { ...options, timeoutMs })
    call.settleWith(result as Promise<never>)
  }

  #close(): void {
    for (const call of this.#stream.end((address) => this.#connection.openSeparateChannel(address)))
      call.close()
    this.#notifyReadyWaiters(cancelled())
  }

  #encode(kind: CallKind, request: unknown): Uint8Array {
    const isGrant = kind.method === LeaseMethods.leaseGrant
    const grant = request as { readonly ID?: bigint }
    const needsId = isGrant && (grant.ID ?? 0n) === 0n
    // The client chooses the id of a new lease, so that a retried grant creates the same lease.
    const complete = needsId ? { ...grant, ID: randomId(this.#connection.random) } : request
    try {
      return kind.encode(complete)
    } catch (error) {
      throw ConclaveError.from(error)
    }
  }

  /** Resolves when the client has learned whether the server supports the pipeline. */
  #waitForServer({
    signal,
    timeoutMs = this.#connection.timeoutMs,
  }: RequestOptions): Promise<void> {
    return new Promise((resolve, reject) => {
      const finish = (error: Error | undefined) => {
        timer.cancel()
        signal?.removeEventListener('abort', onAbort)
        this.#readyWaiters.delete(finish)
        if (error === undefined) resolve()
        else if (this.#connection.closed) reject(createError('closed'))
        else reject(ConclaveError.from(error))
      }
      const onAbort = () => finish(createAbortError(signal?.reason))
      const timer = this.#connection.runningClock.after(timeoutMs, () =>
        finish(this.#stream.lastError ?? deadlineExceeded()),
      )
      this.#readyWaiters.add(finish)
      signal?.addEventListener('abort', onAbort, { once: true })
      if (signal?.aborted) onAbort()
      else this.#stream.ensureOpen()
    })
  }

  #notifyReadyWaiters(error: RpcError | undefined): void {
    for (const finish of [...this.#readyWaiters]) finish(error)
  }
}

/** Creates the error for a call that exceeds the byte limit of the queue. */
function createTooLargeError(sizeBytes: number): ConclaveError {
  return new ConclaveError(
    'request-too-large',
    `The request has ${sizeBytes} bytes, but at most ${CALLS_BYTES_MAX} may be in progress. Split it into smaller ones.`,
  )
}

/**
 * Whether a call can be sent on the pipeline. That excludes serializable reads, to which a single
 * member can respond at once, physical compactions, which are slow, and calls with their own
 * metadata, endpoint or `requireLeader`.
 */
function canPipeline(
  { path }: { readonly path: string },
  request: object,
  { metadata, endpoint, requireLeader, timeoutMs = 1 }: InternalRequestOptions,
): boolean {
  if (metadata !== undefined || endpoint !== undefined || requireLeader) return false
  // A call with an invalid timeout is passed on as a unary request, which the connection rejects.
  if (!(typeof timeoutMs === 'number' && timeoutMs > 0)) return false
  const { serializable, physical } = request as { serializable?: boolean; physical?: boolean }
  if (path === KV.compact.path) return physical !== true
  return path !== KV.range.path || serializable !== true
}
