/** A long-lived stream that many callers share, such as all of a client's watches. */

import type { MessageStream, Receiver } from '../host/calls/stream.js'
import type { Timer } from '../host/clock.js'
import { runInCleanContext } from '../host/runtime/clean-context.js'
import type { CallOptions } from '../host/transport.js'
import type { PartialHeader } from '../store/monitor.js'
import type { Init } from '../wire/codec.js'
import { isTokenRefusal } from '../wire/etcd-errors.js'
import type { Method } from '../wire/method.js'
import { RpcError, Status } from '../wire/status.js'
import type { Connection } from './connection.js'
import type { Endpoint } from './endpoint.js'

/** Handles the events of a {@link SharedStream}. */
export interface SharedStreamListener<In> {
  /** Called when a stream has been opened. Messages sent on earlier streams may be lost. */
  onOpen(): void
  onMessage(message: In): void
  /** Called when the stream has broken. Returns whether to open a new one. */
  onBroken(error: RpcError): boolean
  /** Called when there is room for more messages after `sendBytes` has returned false. */
  onDrain?(): void
  /** Whether the endpoint caused the failure and should be avoided for a while. Default: always. */
  isEndpointFault?(error: RpcError): boolean
}

/** Options for {@link SharedStream.move}. */
export interface StreamMove<Out, In> {
  readonly endpoint: Endpoint
  /** First message of the new stream. */
  readonly request: Init<Out>
  /** Time limit for the first response, in milliseconds. */
  readonly timeoutMs: number
  /** Whether a stream with this first response may replace the current one. */
  accepts(response: In): boolean
  /** Called instead of `onOpen`, before the listener receives the first response. */
  onMoved(): void
  /** Called if the current stream stays in use. */
  onFailed(): void
}

/**
 * Keeps a stream open while it is needed. A broken stream is replaced after a back-off, on another
 * endpoint if possible.
 */
export class SharedStream<Out, In> {
  readonly #connection: Connection
  readonly #method: Method<Out, In, 'bidi'>
  readonly #options: CallOptions
  readonly #listener: SharedStreamListener<In>
  #stream: MessageStream<In, Init<Out>> | undefined
  #endpoint: Endpoint | undefined
  #backoffTimer: Timer | undefined
  #isWanted = false
  /** Whether the cluster of the next endpoint is being checked. */
  #isIdentifying = false
  /** Cluster id of the open stream; 0 before its first header. */
  #clusterId = 0n
  /** Stream that may replace the open one, and the time limit for its first response. */
  #candidate: { readonly stream: MessageStream<In, Init<Out>>; readonly timer: Timer } | undefined

  constructor(
    connection: Connection,
    method: Method<Out, In, 'bidi'>,
    options: CallOptions,
    listener: SharedStreamListener<In>,
  ) {
    this.#connection = connection
    this.#method = method
    this.#options = options
    this.#listener = listener
    connection.store.onReset(({ current }) => {
      const isOutdated = this.#clusterId !== 0n && this.#clusterId !== current.clusterId
      if (isOutdated) this.#abandonStream('its cluster was replaced')
    })
  }

  /** Whether a stream is open. It might not have reached the server yet. */
  get isOpen(): boolean {
    return this.#stream !== undefined
  }

  /** Address of the endpoint that the current or last stream was opened on. */
  get address(): string {
    return this.#endpoint?.address ?? ''
  }

  /** Opens a stream if there is none, after the endpoint's back-off. */
  ensureOpen(): void {
    this.#isWanted = true
    if (this.#stream !== undefined || this.#backoffTimer !== undefined) return
    if (!this.#isIdentifying) this.#openAfterBackoff()
  }

  /** Closes the stream. */
  release(): void {
    this.#isWanted = false
    this.#backoffTimer?.cancel()
    this.#backoffTimer = undefined
    const stream = this.#stream
    this.#stream = undefined
    this.#closeCandidate()
    stream?.fail(createReleaseError())
  }

  /**
   * Opens a stream on another endpoint. If its first response is accepted, it replaces the open
   * stream, and the client uses that endpoint from then on. If the open stream closes first, the
   * move ends without a callback.
   */
  move({ endpoint, request, timeoutMs, accepts, onMoved, onFailed }: StreamMove<Out, In>): void {
    const { runningClock, endpoints } = this.#connection
    const previous = this.#stream
    if (!previous || this.#candidate || !endpoints.all.includes(endpoint)) {
      onFailed()
      return
    }
    const stream = this.#createStream(endpoint)
    const isCandidate = () => this.#candidate?.stream === stream
    const fail = () => {
      this.#closeCandidate()
      onFailed()
    }
    const timer = runningClock.after(timeoutMs, fail)
    this.#candidate = { stream, timer }
    const receiver = this.#createReceiver(endpoint, stream)
    stream.receive({
      ...receiver,
      message: (message) => {
        if (isCandidate()) {
          if (readHeader(message).clusterId !== this.#clusterId || !accepts(message)) return fail()
          timer.cancel()
          this.#candidate = undefined
          this.#use(endpoint, stream)
          endpoints.prefer(endpoint)
          previous.fail(createReleaseError())
          onMoved()
        }
        receiver.message(message)
      },
      close: (error) => (isCandidate() ? fail() : receiver.close(error)),
    })
    stream.send(request)
  }

  /** Sends a message. It is lost if no stream is open. */
  send(message: Init<Out>): void {
    this.#stream?.send(message)
  }

  /**
   * Sends an encoded message. Returns false if the caller should wait for `onDrain` before it sends
   * more.
   */
  sendBytes(bytes: Uint8Array): boolean {
    return this.#stream?.sendBytes(bytes) ?? false
  }

  /** Abandons a stream that does not respond, and uses another endpoint. */
  restart(reason: string): void {
    if (this.#stream === undefined) return
    this.#endpoint?.suspect()
    this.#abandonStream(reason)
  }

  /**
   * Handles a request that the server rejected without closing the stream.
   *
   * @returns true if the auth token was rejected: the stream is reopened with a new one.
   */
  handleRefusal(error: RpcError): boolean {
    const { tokens } = this.#connection
    if (tokens === undefined || !isTokenRefusal(error)) return false
    tokens.invalidate(tokens.current)
    this.#abandonStream(error.details)
    return true
  }

  #abandonStream(reason: string): void {
    const stream = this.#stream
    if (stream === undefined) return
    const error = new RpcError(Status.UNAVAILABLE, reason)
    this.#handleClose(stream, error)
    stream.fail(error)
  }

  #openAfterBackoff(): void {
    const endpoint = this.#connection.endpoints.choose()
    if (endpoint.waitMs === 0) {
      const identification = this.#connection.clusterGuard.identify(endpoint)
      if (identification === undefined) this.#open(endpoint)
      else this.#openAfter(identification)
      return
    }
    this.#backoffTimer = this.#connection.clock.after(endpoint.waitMs, () => {
      this.#backoffTimer = undefined
      this.#openAfterBackoff()
    })
  }

  /** Chooses an endpoint again once the last one has reported its cluster, or has failed. */
  #openAfter(identification: Promise<unknown>): void {
    this.#isIdentifying = true
    const proceed = () => {
      this.#isIdentifying = false
      if (this.#isWanted && !this.#connection.closed) this.ensureOpen()
    }
    identification.then(proceed, proceed)
  }

  #open(endpoint: Endpoint): void {
    const stream = this.#createStream(endpoint)
    this.#use(endpoint, stream)
    stream.receive(this.#createReceiver(endpoint, stream))
    this.#listener.onOpen()
  }

  #createStream(endpoint: Endpoint): MessageStream<In, Init<Out>> {
    const metadata = this.#connection.createMetadata(this.#options)
    const options = { ...this.#options, ...(metadata !== undefined && { metadata }) }
    return endpoint.channel.stream(this.#method, { ...options, signal: endpoint.streamSignal })
  }

  #use(endpoint: Endpoint, stream: MessageStream<In, Init<Out>>): void {
    this.#stream = stream
    this.#endpoint = endpoint
    this.#clusterId = 0n
  }

  #createReceiver(endpoint: Endpoint, stream: MessageStream<In, Init<Out>>): Receiver<In> {
    return {
      message: (message) => {
        if (this.#stream !== stream) return
        const header = readHeader(message)
        if (!this.#isAdmitted(endpoint, header)) return
        endpoint.recordSuccess()
        this.#checkHeader(header)
        // checkHeader() may have closed the stream, if the header shows that the store was
        // replaced.
        if (this.#stream === stream) runInCleanContext(() => this.#listener.onMessage(message))
      },
      drain: () => {
        if (this.#stream === stream) this.#listener.onDrain?.()
      },
      close: (error) => runInCleanContext(() => this.#handleClose(stream, toStreamError(error))),
    }
  }

  #closeCandidate(): void {
    const candidate = this.#candidate
    this.#candidate = undefined
    candidate?.timer.cancel()
    candidate?.stream.fail(createReleaseError())
  }

  /** Abandons the stream if its first header comes from a cluster other than the client's. */
  #isAdmitted(endpoint: Endpoint, { clusterId = 0n }: PartialHeader): boolean {
    if (this.#clusterId !== 0n) return true
    const { clusterGuard } = this.#connection
    if (clusterGuard.admit(endpoint, clusterId) === true) return true
    // The cluster guard checks in the background whether this cluster has replaced the client's. If
    // it has, the next stream is admitted.
    this.#abandonStream(clusterGuard.createMismatchError(endpoint).details)
    return false
  }

  #checkHeader(header: PartialHeader): void {
    if (!header.clusterId) return
    const { store } = this.#connection
    const isFirst = this.#clusterId === 0n
    this.#clusterId = header.clusterId
    if (isFirst) store.onStreamOpened(header)
    store.checkHeader(header)
  }

  #handleClose(stream: MessageStream<In, Init<Out>>, error: RpcError): void {
    if (this.#stream !== stream) return
    this.#stream = undefined
    this.#closeCandidate()
    if (this.#clusterId !== 0n) this.#connection.store.onStreamBroken()
    const endpoint = this.#endpoint
    if (this.#listener.isEndpointFault?.(error) ?? true) endpoint?.recordFailure(error)
    if (endpoint) this.#connection.telemetry.recordStreamBreak(endpoint.address, error.details)
    this.#connection.log.debug('shared stream broke', {
      method: this.#method.path,
      endpoint: endpoint?.address,
      error: error.details,
    })
    if (this.#listener.onBroken(this.#toListenerError(error)) && this.#isWanted) this.ensureOpen()
    else this.#isWanted = false
  }

  /**
   * Converts a failure that is permanent on every endpoint to UNAUTHENTICATED, which tells the
   * listener not to wait for another stream.
   */
  #toListenerError(error: RpcError): RpcError {
    if (!this.#connection.isUnrecoverable(error)) return error
    return new RpcError(Status.UNAUTHENTICATED, error.details, true, { cause: error.cause })
  }
}

function createReleaseError(): RpcError {
  return new RpcError(Status.CANCELLED, 'the stream is no longer needed')
}

/** Returns the header of a message. Pipeline messages have the header's fields at the top level. */
function readHeader(message: unknown): PartialHeader {
  return (message as { readonly header?: PartialHeader }).header ?? (message as PartialHeader)
}

/**
 * Returns why a stream has closed. gRPC reports a lost connection as CANCELLED.
 */
function toStreamError(error: RpcError | undefined): RpcError {
  if (error === undefined) return new RpcError(Status.UNAVAILABLE, 'the server closed the stream')
  if (error.code !== Status.CANCELLED) return error
  return new RpcError(Status.UNAVAILABLE, error.details, error.neverSent, { cause: error })
}
