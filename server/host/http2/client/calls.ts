/** Unary calls and streams of a client. */

import type { CallOptions } from '../../../../client/host/transport.js'
import type { Method } from '../../../../client/wire/method.js'
import { RpcError, Status } from '../../../../client/wire/status.js'
import { CallStream } from '../frames/call-stream.js'
import { UnreadMessages } from '../frames/unread-messages.js'
import { type CallOpener, ClientCall, createDecodeError } from './call.js'

/** Receives the result of a unary call. */
export interface UnaryResult {
  readonly resolve: (response: unknown) => void
  readonly reject: (error: RpcError) => void
}

/** A call with one request and one response. */
export class UnaryClientCall extends ClientCall {
  readonly #request: Uint8Array
  readonly #result: UnaryResult
  #response: { readonly message: unknown } | undefined

  constructor(
    method: Method<unknown, unknown>,
    request: Uint8Array,
    options: CallOptions,
    onClosed: (call: ClientCall) => void,
    result: UnaryResult,
  ) {
    super(method, options, onClosed)
    this.#request = request
    this.#result = result
  }

  onMessage(bytes: Buffer, from: number, end: number): void {
    try {
      // Copied, so that bytes in the response do not keep the socket's whole buffer in memory.
      const copy = Buffer.from(bytes.subarray(from, end))
      this.#response = { message: this.method.response.decode(copy) }
    } catch (error) {
      this.cancel(createDecodeError(error))
    }
  }

  protected override sendWaiting(connection: CallOpener): void {
    connection.sendLast(this, this.#request)
  }

  protected override onClose(error: RpcError | undefined): void {
    if (error !== undefined) this.#result.reject(error)
    else if (this.#response !== undefined) this.#result.resolve(this.#response.message)
    else this.#result.reject(new RpcError(Status.INTERNAL, 'the server sent no response message'))
  }
}

/** A message that waits until the stream has a connection. */
interface WaitingMessage {
  readonly bytes: Uint8Array
  readonly onWritten: () => void
}

/** A call with a stream of requests or responses. */
export class StreamClientCall extends ClientCall {
  /** The stream that the caller uses. */
  readonly stream: CallStream
  #waiting: WaitingMessage[] = []
  readonly #unread = new UnreadMessages()
  #isReading = false
  #outcome: { readonly error: RpcError | undefined } | undefined

  constructor(
    method: Method<unknown, unknown>,
    options: CallOptions,
    onClosed: (call: ClientCall) => void,
  ) {
    super(method, options, onClosed)
    this.stream = new CallStream(this, method.request)
  }

  override get unreadBytes(): number {
    return this.#unread.bytes
  }

  onMessage(bytes: Buffer, from: number, end: number): void {
    this.#unread.push(bytes, from, end)
    this.#deliver()
  }

  /** Passes the next message to the receiver as soon as it has arrived. */
  read(): void {
    this.#isReading = true
    this.#deliver()
  }

  /** Sends one message. */
  write(bytes: Uint8Array, onWritten: () => void): void {
    if (this.connection === undefined) this.#waiting.push({ bytes, onWritten })
    else this.connection.send(this, bytes, onWritten)
  }

  /** Ends this side once everything has been sent. */
  end(): void {
    this.isEnding = true
    this.connection?.end(this)
  }

  protected override sendWaiting(connection: CallOpener): void {
    for (const { bytes, onWritten } of this.#waiting) connection.send(this, bytes, onWritten)
    this.#waiting = []
    if (this.isEnding) connection.end(this)
  }

  protected override onClose(error: RpcError | undefined): void {
    this.#waiting = []
    this.#setOutcome(error)
  }

  /** Reports an error immediately, and success after the last message. */
  #setOutcome(error: RpcError | undefined): void {
    this.#outcome = { error }
    if (error !== undefined) this.#unread.clear()
    this.#deliver()
  }

  #deliver(): void {
    if (this.#unread.count === 0) {
      if (this.#outcome !== undefined) this.stream.onCallClosed(this.#outcome.error)
      return
    }
    if (!this.#isReading) return
    this.#isReading = false
    const bytes = this.#unread.shift()!
    this.connection?.updateWindow(this)
    let message: unknown
    try {
      message = this.method.response.decode(bytes)
    } catch (error) {
      if (this.isClosed) this.#setOutcome(createDecodeError(error))
      else this.cancel(createDecodeError(error))
      return
    }
    this.stream.onMessage(message)
  }
}
