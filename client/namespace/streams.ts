/** Streams within a namespace. Only `RangeStream` is supported. */

import type { Streams } from '../calls/calls.js'
import { invalidArgument } from '../errors.js'
import type { MessageStream, Receiver } from '../host/calls/stream.js'
import type { Clock } from '../host/clock.js'
import type { RequestOptions } from '../options/request-options.js'
import type { Init } from '../wire/codec.js'
import type { RangeRequest, RangeStreamResponse } from '../wire/generated/rpc.js'
import type { Method } from '../wire/method.js'
import { KV } from '../wire/methods.js'
import type { RpcError } from '../wire/status.js'
import { stripRange } from './calls.js'
import type { KeyPrefix } from './keys.js'

/** Opens streams within a namespace. */
export class NamespacedStreams implements Streams {
  readonly #streams: Streams
  readonly #prefix: KeyPrefix

  constructor(streams: Streams, prefix: KeyPrefix) {
    this.#streams = streams
    this.#prefix = prefix
  }

  get clock(): Clock {
    return this.#streams.clock
  }

  get timeoutMs(): number {
    return this.#streams.timeoutMs
  }

  stream<Request, Response>(
    method: Method<Request, Response, 'serverStream'>,
    options?: RequestOptions,
  ): MessageStream<Response, Init<Request>> {
    if ((method as unknown) !== KV.rangeStream)
      throw invalidArgument(`${method.path} is not available within a namespace.`)
    const outside = this.#streams.stream(KV.rangeStream, options)
    return new NamespacedRangeStream(outside, this.#prefix) as unknown as MessageStream<
      Response,
      Init<Request>
    >
  }
}

class NamespacedRangeStream implements MessageStream<RangeStreamResponse, Init<RangeRequest>> {
  readonly #inner: MessageStream<RangeStreamResponse, Init<RangeRequest>>
  readonly #prefix: KeyPrefix

  constructor(outside: MessageStream<RangeStreamResponse, Init<RangeRequest>>, prefix: KeyPrefix) {
    this.#inner = outside
    this.#prefix = prefix
  }

  send(request: Init<RangeRequest>): boolean {
    return this.#inner.send(this.#prefix.prefixRange(request))
  }

  sendBytes(): boolean {
    throw invalidArgument('Encoded requests are not available within a namespace.')
  }

  receive(receiver: Receiver<RangeStreamResponse>): void {
    this.#inner.receive({
      message: (message) => {
        if (message.rangeResponse !== undefined) stripRange(message.rangeResponse, this.#prefix)
        receiver.message(message)
      },
      end: () => receiver.end?.(),
      drain: () => receiver.drain?.(),
      close: (error) => receiver.close(error),
    })
  }

  end(): void {
    this.#inner.end()
  }

  fail(error: RpcError): void {
    this.#inner.fail(error)
  }

  pause(): void {
    this.#inner.pause()
  }

  resume(): void {
    this.#inner.resume()
  }
}
