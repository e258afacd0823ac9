/**
 * Counts and traces a stream as one call. The call succeeds if the server closes the stream with
 * status OK, or if the reader cancels it.
 */

import type { MessageStream, Receiver } from '../host/calls/stream.js'
import { type RpcError, Status } from '../wire/status.js'
import type { ObservedCall } from './observed-calls.js'

/** Forwards a stream, and records when it closes. */
export class ObservedStream<In, Out> implements MessageStream<In, Out> {
  readonly #stream: MessageStream<In, Out>
  readonly #call: ObservedCall

  constructor(stream: MessageStream<In, Out>, call: ObservedCall) {
    this.#stream = stream
    this.#call = call
  }

  send(message: Out): boolean {
    return this.#stream.send(message)
  }

  sendBytes(bytes: Uint8Array): boolean {
    return this.#stream.sendBytes(bytes)
  }

  end(): void {
    this.#stream.end()
  }

  fail(error: RpcError): void {
    this.#call.end(error.code === Status.CANCELLED ? undefined : error)
    this.#stream.fail(error)
  }

  receive(receiver: Receiver<In>): void {
    this.#stream.receive({
      message: (message) => receiver.message(message),
      end: () => receiver.end?.(),
      drain: () => receiver.drain?.(),
      close: (error) => {
        this.#call.end(error)
        receiver.close(error)
      },
    })
  }

  pause(): void {
    this.#stream.pause()
  }

  resume(): void {
    this.#stream.resume()
  }
}
