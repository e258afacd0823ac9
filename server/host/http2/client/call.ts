/** The state that unary calls and streams of a client have in common. */

import { cancelOnTimeoutOrAbort } from '../../../../client/host/calls/call-limits.js'
import type { CallOptions, Metadata } from '../../../../client/host/transport.js'
import { messageOf } from '../../../../client/thrown-value.js'
import type { Method } from '../../../../client/wire/method.js'
import { RpcError, Status } from '../../../../client/wire/status.js'
import type { OutgoingStream, UnsentBytes } from '../frames/data-sender.js'
import type { MessageAssembler } from '../frames/message-assembler.js'
import type { IncomingStream } from '../frames/message-receiver.js'
import type { ReceivingStream } from '../frames/receive-windows.js'

/** The methods of a connection that its calls use. */
export interface CallOpener {
  /** Sends one message. Calls `onWritten` when the operating system has accepted it. */
  send(call: ClientCall, message: Uint8Array, onWritten: (() => void) | undefined): void
  /** Sends the only message of a call, which ends this side. */
  sendLast(call: ClientCall, message: Uint8Array): void
  /** Ends this side once everything has been sent. */
  end(call: ClientCall): void
  /** Closes the call immediately, and tells the server unless it has already closed it. */
  cancel(call: ClientCall, error: RpcError): void
  /** Allows the server to send more on this stream, if the receiver keeps up. */
  updateWindow(call: ClientCall): void
}

/** One call. It waits until its channel has a connection for it. */
export abstract class ClientCall implements OutgoingStream, IncomingStream, ReceivingStream {
  readonly method: Method<unknown, unknown>
  readonly options: CallOptions
  /** Undefined while the call waits for a connection. */
  protected connection: CallOpener | undefined
  /** 0 while the call waits for a connection. */
  id = 0
  sendWindow = 0
  unsent: UnsentBytes[] | undefined
  assembler: MessageAssembler | undefined
  uncreditedBytes = 0
  /** Headers of the response. */
  metadata: Metadata = NO_HEADERS
  /** Whether this side ends once `unsent` has been sent. */
  isEnding = false
  /** Whether this side has sent END_STREAM. */
  hasEnded = false
  isClosed = false
  readonly #onClosed: (call: ClientCall) => void
  readonly #stopWatching: () => void

  /** @param onClosed called when the call has closed. */
  constructor(
    method: Method<unknown, unknown>,
    options: CallOptions,
    onClosed: (call: ClientCall) => void,
  ) {
    this.method = method
    this.options = options
    this.#onClosed = onClosed
    const { signal, timeoutMs } = options
    this.#stopWatching =
      signal === undefined && timeoutMs === undefined
        ? () => {}
        : cancelOnTimeoutOrAbort((error) => this.cancel(error), options)
  }

  /** Whether the headers of the response have arrived. */
  get hasHeaders(): boolean {
    return this.metadata !== NO_HEADERS
  }

  get isReceiving(): boolean {
    return !this.isClosed
  }

  get unreadBytes(): number {
    return 0
  }

  /** Assigns the call to a stream of a connection, and sends the messages that have waited. */
  open(connection: CallOpener): void {
    this.connection = connection
    this.sendWaiting(connection)
  }

  /** Cancels the call. Its error tells whether it was never sent. */
  cancel(error: RpcError): void {
    if (this.connection !== undefined) this.connection.cancel(this, error)
    else this.close(withNeverSent(error))
  }

  /** Ends the call. `error` is undefined if it succeeded. */
  close(error: RpcError | undefined): void {
    if (this.isClosed) return
    this.isClosed = true
    this.#stopWatching()
    this.#onClosed(this)
    this.onClose(error)
  }

  protected abstract sendWaiting(connection: CallOpener): void
  /** Handles a complete message between two offsets of a buffer. The buffer is reused later. */
  abstract onMessage(bytes: Buffer, from: number, end: number): void
  protected abstract onClose(error: RpcError | undefined): void
}

const NO_HEADERS: Metadata = {}

/** Returns the same error for a request that was provably not sent. */
export function withNeverSent(error: RpcError): RpcError {
  if (error.neverSent) return error
  const { code, details, cause } = error
  return new RpcError(code, details, true, { cause })
}

/** Creates the error for a response that cannot be decoded. */
export function createDecodeError(error: unknown): RpcError {
  const reason = messageOf(error)
  return new RpcError(Status.INTERNAL, `could not decode the response: ${reason}`)
}
