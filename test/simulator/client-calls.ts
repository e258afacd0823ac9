/**
 * The client side of simulated calls, unary or streaming: timeouts, cancellation and responses.
 *
 * Timeouts use the caller's clock. A call that is stopped before its connection is open reports
 * that nothing was sent. If it is stopped later, it is also cancelled on the server, unless the
 * link drops the cancellation.
 */

import { getRunningClock } from '../../client/host/blocked-time.js'
import { cancelled } from '../../client/host/calls/failure.js'
import type { Timer } from '../../client/host/clock.js'
import type { CallOptions } from '../../client/host/transport.js'
import type { Method } from '../../client/wire/method.js'
import { RpcError, Status } from '../../client/wire/status.js'
import type { ClientSideCall, SimConnection } from './connection.js'
import { SimServerCall, SimServerStream } from './server-calls.js'
import { StreamEnd } from './stream-end.js'
import { StreamWire } from './stream-wire.js'

/** Ends a call on the client side after a cancellation, a timeout or a lost connection. */
abstract class SimClientCallBase implements ClientSideCall {
  abstract readonly isStream: boolean
  arrived = false
  /** Whether the call ended before its connection was open. If so, it must not be sent. */
  protected wasNeverSent = false
  readonly connection: SimConnection
  readonly #signal: AbortSignal | undefined
  readonly #onAbort = (): void => this.stop(cancelled())
  #timer: Timer | undefined
  #isOver = false

  constructor(connection: SimConnection, { signal, timeoutMs }: CallOptions) {
    this.connection = connection
    this.#signal = signal
    signal?.addEventListener('abort', this.#onAbort, { once: true })
    if (timeoutMs !== undefined)
      this.#timer = getRunningClock(connection.client.clock).after(timeoutMs, () =>
        this.stop(deadlineExceeded()),
      )
    connection.addCall(this)
  }

  get isOver(): boolean {
    return this.#isOver
  }

  /** Ends the call with an error. */
  stop(error: RpcError): void {
    const neverSent = !this.connection.hasOpened
    if (!this.finish()) return
    this.wasNeverSent = neverSent
    this.fail(neverSent ? new RpcError(error.code, error.details, true) : error)
    if (!neverSent) this.connection.sendToServer(() => this.revoke())
  }

  onConnectionLost(error: RpcError): void {
    if (this.finish()) this.fail(error)
  }

  /** Marks the call as ended. Returns false if it has already ended. */
  finish(): boolean {
    if (this.#isOver) return false
    this.#isOver = true
    this.#timer?.cancel()
    this.#signal?.removeEventListener('abort', this.#onAbort)
    this.connection.calls.delete(this)
    return true
  }

  /** Reports the error to the caller. */
  protected abstract fail(error: RpcError): void

  /** Cancels the call on the server. */
  protected abstract revoke(): void
}

/** A unary call. */
export class SimClientCall<Response> extends SimClientCallBase {
  readonly isStream = false
  readonly #resolve: (response: Response) => void
  readonly #reject: (error: RpcError) => void
  #serverCall: SimServerCall | undefined

  constructor(
    connection: SimConnection,
    method: Method<unknown, Response, 'unary'>,
    request: Uint8Array,
    options: CallOptions,
    resolve: (response: Response) => void,
    reject: (error: RpcError) => void,
  ) {
    super(connection, options)
    this.#resolve = resolve
    this.#reject = reject
    connection.sendToServer(() => {
      if (this.wasNeverSent || (this.isOver && connection.isOver)) return
      this.arrived = true
      this.#serverCall = new SimServerCall(connection, method.path, options.metadata, request, {
        answered: (bytes) => this.#settle(() => this.#resolve(method.response.decode(bytes))),
        failed: (error) => this.#settle(() => this.#reject(error)),
      })
    })
  }

  protected override fail(error: RpcError): void {
    this.#reject(error)
  }

  protected override revoke(): void {
    this.#serverCall?.onCallerLost()
  }

  #settle(notify: () => void): void {
    this.connection.client.clock.run(() => {
      if (this.finish()) notify()
    })
  }
}

/** A stream. */
export class SimClientStream<Request, Response> extends SimClientCallBase {
  readonly isStream = true
  readonly end: StreamEnd<Response, Request>
  readonly #serverCall: SimServerStream<Request, Response>

  constructor(connection: SimConnection, method: Method<Request, Response>, options: CallOptions) {
    super(connection, options)
    this.end = new StreamEnd<Response, Request>({
      role: 'client',
      process: connection.client.clock,
      incoming: method.response,
      outgoing: method.request,
      onOver: () => this.finish(),
    })
    this.#serverCall = new SimServerStream(connection, method, options.metadata, this.end)
    this.end.wire = new StreamWire(connection, method.path, this.#serverCall)
    connection.sendToServer(() => {
      if (this.wasNeverSent) return
      this.arrived = true
      this.#serverCall.start()
    })
  }

  protected override fail(error: RpcError): void {
    this.end.finish(error)
  }

  protected override revoke(): void {
    this.#serverCall.onCallerLost('stream')
  }
}

function deadlineExceeded(): RpcError {
  return new RpcError(Status.DEADLINE_EXCEEDED, 'the call timed out')
}
