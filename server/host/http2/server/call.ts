/** The state that all kinds of calls have in common. */

import type { CallContext } from '../../../../client/host/calls/service.js'
import type { Metadata } from '../../../../client/host/transport.js'
import type { RpcError } from '../../../../client/wire/status.js'
import type { UnsentBytes } from '../frames/data-sender.js'
import type { MessageAssembler } from '../frames/message-assembler.js'
import type { MethodBacklogs } from './method-backlogs.js'
import type { RequestHeaders } from './request-headers.js'

/** The methods of a connection that its calls use. */
export interface CallConnection {
  /** Address of the client, for logs. */
  readonly peer: string
  readonly commonName?: string | undefined
  readonly backlogs: MethodBacklogs
  /** See {@link CallContext.watchHangUp}. */
  watchHangUp(): string
  /** Sends the response to a unary call, which ends the call. */
  respond(call: Call, message: Uint8Array): void
  /** Sends one message in pieces. Calls `onWritten` when the operating system has accepted it. */
  send(call: Call, pieces: readonly Uint8Array[], onWritten: (() => void) | undefined): void
  /** Ends a call once everything has been sent, or immediately if there is an error. */
  finish(call: Call, error: RpcError | undefined): void
  /** Responds to a request that is not a gRPC call with an HTTP error status. */
  reject(call: Call, httpStatus: number): void
  /** Allows the client to send more on this stream, if the handler keeps up. */
  updateWindow(call: Call): void
  /** Handles the end of a handler for which `isHandlerRunning` was set. */
  onHandlerEnd(call: Call): void
  /** Logs an unexpected error in a handler. */
  logFailure(call: Call, error: unknown): void
}

/**
 * One call. It also serves as the context that its handler receives, so that a unary call needs
 * only one object.
 */
export abstract class Call implements CallContext {
  /** When the headers arrived, in monotonic milliseconds. */
  readonly startedAtMs = performance.now()
  /** Number of bytes that the client still accepts on this stream. */
  sendWindow: number
  /** Received bytes for which the client has not been given new flow-control credit yet. */
  uncreditedBytes = 0
  /** Number of bytes received in DATA frames, without padding. */
  contentBytes = 0
  /** Whether the client has half-closed the stream, so that no more messages follow. */
  hasClientEnded = false
  hasSentHeaders = false
  /** Whether the handler has ended the call successfully and the trailers are about to follow. */
  isEnding = false
  /** Whether a unary handler has not returned its response yet. */
  isHandlerRunning = false
  /** Whether nothing more can be sent: the trailers have been sent, or the stream was reset. */
  isClosed = false
  assembler: MessageAssembler | undefined
  unsent: UnsentBytes[] | undefined
  /** The result of the call, whose status is sent after `unsent`. */
  outcome: { readonly error: RpcError | undefined } | undefined
  deadline: NodeJS.Timeout | undefined
  hangUp: CallContext['hangUp']
  /** See {@link CallContext.watchUnsent}. */
  onUnsent: ((count: number) => void) | undefined
  #abortController: AbortController | undefined
  #isAborted = false

  constructor(
    protected readonly connection: CallConnection,
    readonly id: number,
    readonly headers: RequestHeaders,
    sendWindow: number,
  ) {
    this.sendWindow = sendWindow
  }

  get metadata(): Metadata {
    return this.headers.metadata
  }

  get commonName(): string | undefined {
    return this.connection.commonName
  }

  get peer(): string {
    return this.connection.peer
  }

  watchHangUp(): string {
    return this.connection.watchHangUp()
  }

  watchUnsent(listener: (count: number) => void): void {
    this.onUnsent = listener
  }

  get signal(): AbortSignal {
    if (this.#abortController === undefined) {
      this.#abortController = new AbortController()
      if (this.#isAborted) this.#abortController.abort()
    }
    return this.#abortController.signal
  }

  /** Whether the client may still send data. */
  get isReceiving(): boolean {
    return !this.hasClientEnded && !this.isClosed
  }

  /** Bytes of messages that the handler has not read. */
  get unreadBytes(): number {
    return 0
  }

  /** Aborts the handler's signal. */
  abort(): void {
    this.#isAborted = true
    this.#abortController?.abort()
  }

  /** Handles a complete message between two offsets of a buffer. The buffer is reused later. */
  abstract onMessage(bytes: Buffer, from: number, end: number): void
  /** Handles the client's half-close. */
  abstract onClientEnd(): void
  /** Handles the end of the call. `error` is undefined if it succeeded. */
  onClose(_error: RpcError | undefined): void {}
}
