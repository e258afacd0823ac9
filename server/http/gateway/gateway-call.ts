/** Connects one request of the JSON gateway to the handler of a gRPC method. */

import type { Readable, Writable } from 'node:stream'
import { cancelled, toRpcError } from '../../../client/host/calls/failure.js'
import type { CallContext, Route } from '../../../client/host/calls/service.js'
import type { Clock, Timer } from '../../../client/host/clock.js'
import type { Log } from '../../../client/host/log.js'
import { encodeBytes } from '../../../client/wire/codec.js'
import { EncodedMessage } from '../../../client/wire/encoded-message.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import { CallStream } from '../../host/http2/frames/call-stream.js'
import { JsonResponder } from './json-responder.js'
import { type RequestLimits, RequestReader } from './request-reader.js'

/** What all calls of a gateway share. */
export interface GatewayCallDeps {
  readonly clock: Clock
  readonly log: Log
  readonly limits: RequestLimits
}

/** One call, unary or streaming, over HTTP or a WebSocket. */
export class GatewayCall {
  readonly #deps: GatewayCallDeps
  readonly #route: Route
  readonly #output: Writable
  readonly #reader: RequestReader
  readonly #responder: JsonResponder
  readonly #abortController = new AbortController()
  #stream: CallStream | undefined
  #deadline: Timer | undefined
  /** Resolves when all earlier output has been written. */
  #written: Promise<void> = Promise.resolve()
  #hasRequest = false
  #isClosed = false

  constructor(deps: GatewayCallDeps, route: Route, input: Readable, output: Writable) {
    this.#deps = deps
    this.#route = route
    this.#output = output
    this.#reader = new RequestReader(input, deps.limits, deps.clock)
    this.#responder = new JsonResponder(output, deps.clock)
    output.once('close', () => this.cancel())
  }

  /** Cancels the call, unless it has ended. */
  cancel(): void {
    if (!this.#isClosed) this.#close(cancelled())
  }

  /** Calls the handler. Never rejects. @param timeoutMs 0 means no deadline. */
  async start(caller: Omit<CallContext, 'signal'>, timeoutMs: number): Promise<void> {
    const { method, unary } = this.#route
    const context = { ...caller, signal: this.#abortController.signal }
    if (timeoutMs > 0)
      this.#deadline = this.#deps.clock.after(timeoutMs, () =>
        this.#close(new RpcError(Status.DEADLINE_EXCEEDED, 'context deadline exceeded')),
      )
    try {
      if (method.kind === 'bidi') return this.#startStream(context, () => this.#readNext())
      const requests = [await this.#reader.readSingle(method.request)]
      if (this.#isClosed) return
      if (unary === undefined) this.#startStream(context, async () => requests.pop())
      else this.#respond(await unary(requests[0], context))
    } catch (error) {
      this.#close(this.#toStatus(error))
    }
  }

  #respond(response: object): void {
    if (this.#isClosed) return
    const codec = this.#route.method.response
    const pieces =
      response instanceof EncodedMessage ? response.pieces : [encodeBytes(codec, response)]
    this.#isClosed = true
    this.#deadline?.cancel()
    this.#enqueue(() => this.#responder.sendResponse(codec.name, pieces))
  }

  /** @param read resolves with undefined after the last request. */
  #startStream(context: CallContext, read: () => Promise<unknown>): void {
    const codec = this.#route.method.response
    const deliver = (message: unknown) =>
      message === undefined ? stream.onPeerEnd() : stream.onMessage(message)
    const stream: CallStream = new CallStream(
      {
        // A client that does not read responses cannot cause more of them.
        read: () =>
          void this.#written
            .then(read)
            .then(deliver)
            .catch((error) => this.#close(this.#toStatus(error))),
        write: (bytes, onWritten) => {
          if (this.#isClosed) return
          this.#enqueue(() => this.#responder.sendResult(codec.name, bytes).then(onWritten))
        },
        end: () => this.#close(undefined),
        cancel: (error) => this.#close(error),
      },
      codec,
    )
    this.#stream = stream
    this.#route.streaming!(stream, context)
  }

  async #readNext(): Promise<unknown> {
    try {
      const message = await this.#reader.readNext(this.#route.method.request)
      this.#hasRequest = true
      return message
    } catch (error) {
      if (!this.#hasRequest || toRpcError(error).code !== Status.INVALID_ARGUMENT) throw error
      // As in etcd, invalid JSON after a valid message ends the input, and watches continue.
      this.#reader.close()
      return undefined
    }
  }

  #close(error: RpcError | undefined): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#deadline?.cancel()
    this.#reader.close()
    this.#abortController.abort()
    this.#stream?.onCallClosed(error)
    this.#enqueue(() =>
      this.#stream === undefined
        ? this.#responder.sendError(error!)
        : this.#responder.endStream(error),
    )
  }

  #enqueue(write: () => void | Promise<void>): void {
    this.#written = this.#written.then(write).catch((error) => {
      this.#output.destroy()
      this.#close(this.#toStatus(error))
    })
  }

  /** Logs the error if it is unexpected. */
  #toStatus(error: unknown): RpcError {
    if (!(error instanceof RpcError))
      this.#deps.log.error('a request handler failed', { method: this.#route.method.path, error })
    return toRpcError(error)
  }
}
