/** Passes the messages of calls to their handlers, and sends what the handlers return. */

import { toRpcError } from '../../../../client/host/calls/failure.js'
import { encodeBytes, NestedTooDeep, Reader } from '../../../../client/wire/codec.js'
import { EncodedMessage } from '../../../../client/wire/encoded-message.js'
import { etcdErrors } from '../../../../client/wire/etcd-errors.js'
import { RpcError, Status } from '../../../../client/wire/status.js'
import { CallStream } from '../frames/call-stream.js'
import { UnreadMessages } from '../frames/unread-messages.js'
import { Call } from './call.js'
import type { RequestHeaders } from './request-headers.js'

const NO_REQUEST: Buffer = Buffer.alloc(0)

/** A call with one request and one response. */
export class UnaryCall extends Call {
  #hasRequest = false
  /** Lets the handler continue. Set once it has called `waitForReader`. */
  #resume: (() => void) | undefined

  onMessage(bytes: Buffer, from: number, end: number): void {
    if (this.#hasRequest) return
    this.#hasRequest = true
    const backlog = this.connection.backlogs.find(this.headers)
    if (backlog?.delaysCalls) backlog.delay(this, bytes.subarray(from, end))
    else this.start(bytes, from, end)
  }

  waitForReader(): Promise<void> | undefined {
    const backlog = this.connection.backlogs.find(this.headers)
    if (!backlog?.isFull || this.isClosed) return undefined
    return new Promise((resolve) => {
      this.#resume = resolve
      backlog.delay(this, NO_REQUEST)
    })
  }

  /** Runs the handler with the request between two offsets of a buffer, or lets it continue. */
  start(bytes: Buffer, from: number, end: number): void {
    if (this.#resume !== undefined) {
      this.#resume()
      return
    }
    const { method, unary } = this.headers.route!
    let request: unknown
    try {
      // Decodes in place: creating a view of the message would cost as much as decoding it.
      const reader = Reader.create(bytes)
      reader.pos = from
      request = method.request.decode(reader, end - from)
    } catch (error) {
      this.connection.finish(this, invalidMessage(error))
      return
    }
    try {
      const response = unary!(request, this)
      if (response instanceof Promise) {
        this.isHandlerRunning = true
        response.then(this.#respond).catch(this.#fail)
      } else this.#respond(response)
    } catch (error) {
      this.#fail(error)
    }
  }

  onClientEnd(): void {
    if (this.#hasRequest) return
    const details = `no request message for ${this.headers.path}`
    this.connection.finish(this, new RpcError(Status.UNIMPLEMENTED, details))
  }

  /** Ends the call without running the handler. */
  refuse(error: RpcError): void {
    this.connection.finish(this, error)
  }

  override onClose(): void {
    this.connection.backlogs.find(this.headers)?.remove(this)
    this.#resume?.()
  }

  readonly #respond = (response: object): void => {
    if (this.isHandlerRunning) this.connection.onHandlerEnd(this)
    if (this.isClosed) return
    if (response instanceof EncodedMessage) {
      this.connection.send(this, response.pieces, undefined)
      this.connection.finish(this, undefined)
    } else this.connection.respond(this, encodeBytes(this.headers.route!.method.response, response))
    if (this.unsent === undefined) return
    const unsentBytes = this.unsent.reduce((sum, { bytes }) => sum + bytes.length, 0)
    this.connection.backlogs.open(this.headers).addResponse(this, unsentBytes)
  }

  readonly #fail = (error: unknown): void => {
    if (this.isHandlerRunning) this.connection.onHandlerEnd(this)
    failCall(this, error, (status) => this.connection.finish(this, status), this.connection)
  }
}

/**
 * A request that is rejected without calling a handler. An HTTP error status is sent once the
 * client has sent the whole request.
 */
export class RejectedCall extends Call {
  onMessage(): void {}

  onClientEnd(): void {
    const { rejection } = this.headers
    if (rejection?.kind === 'http') this.connection.reject(this, rejection.status)
  }
}

/** A call with a stream of requests or responses. */
export class StreamCall extends Call {
  readonly #unread = new UnreadMessages()
  #isReading = false
  #stream: CallStream | undefined

  /** Passes the stream to the handler. Called before the first message. */
  start(): void {
    const { method, streaming } = this.headers.route!
    const stream = new CallStream(this, method.response)
    this.#stream = stream
    try {
      streaming!(stream, this)
    } catch (error) {
      failCall(this, error, (status) => stream.fail(status), this.connection)
    }
  }

  override get unreadBytes(): number {
    return this.#unread.bytes
  }

  onMessage(bytes: Buffer, from: number, end: number): void {
    this.#unread.push(bytes, from, end)
    this.#deliver()
  }

  onClientEnd(): void {
    this.#deliver()
  }

  /** Passes the next message to the handler as soon as it has arrived. */
  read(): void {
    this.#isReading = true
    this.#deliver()
  }

  /** Sends one message. */
  write(bytes: Buffer, onWritten: () => void): void {
    this.connection.send(this, [bytes], onWritten)
  }

  /** Ends the call with an error. */
  cancel(error: RpcError): void {
    this.connection.finish(this, error)
  }

  /** Ends the call successfully. */
  end(): void {
    // Deferred, because etcd's `KeepAliveOnce` half-closes and resets its stream in one packet.
    // Once the reset has been read, no trailers are needed.
    this.isEnding = true
    queueMicrotask(() => this.connection.finish(this, undefined))
  }

  override onClose(error: RpcError | undefined): void {
    // Handlers release their resources when the signal aborts, so it aborts even after a success.
    this.abort()
    this.#unread.clear()
    this.#stream?.onCallClosed(error)
  }

  #deliver(): void {
    const stream = this.#stream
    if (!this.#isReading || stream === undefined) return
    const bytes = this.#unread.shift()
    if (bytes === undefined) {
      if (this.hasClientEnded) stream.onPeerEnd()
      return
    }
    this.#isReading = false
    this.connection.updateWindow(this)
    let message: unknown
    try {
      message = this.headers.route!.method.request.decode(bytes)
    } catch (error) {
      stream.fail(invalidMessage(error))
      return
    }
    stream.onMessage(message)
  }
}

/** Returns the class of call that handles a request with these headers. */
export function callClassFor({ rejection, route }: RequestHeaders) {
  if (rejection !== undefined) return RejectedCall
  return route!.unary === undefined ? StreamCall : UnaryCall
}

function failCall(
  call: Call,
  error: unknown,
  fail: (status: RpcError) => void,
  connection: { logFailure(call: Call, error: unknown): void },
): void {
  const status = toRpcError(error)
  if (status !== error) connection.logFailure(call, error)
  fail(status)
}

function invalidMessage(error: unknown): RpcError {
  if (error instanceof NestedTooDeep) return etcdErrors.tooManyOps.error()
  const details = `grpc: error unmarshalling request: ${(error as Error).message}`
  return new RpcError(Status.INTERNAL, details)
}
