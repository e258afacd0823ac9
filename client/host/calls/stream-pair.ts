/** A stream within one process, which behaves like a gRPC stream. */

import { ConclaveError } from '../../errors.js'
import type { Codec, Init } from '../../wire/codec.js'
import { RpcError, Status } from '../../wire/status.js'
import { queueMicrotask } from '../runtime/real-timers.js'
import { cancelled } from './failure.js'
import type { MessageStream, Receiver } from './stream.js'

/** Number of queued messages at which `send` starts to return false. */
export const HIGH_WATER_MARK_MESSAGES = 64

/** Both ends of a stream. */
export interface StreamPair<Request, Response> {
  readonly client: MessageStream<Response, Init<Request>>
  readonly server: MessageStream<Request, Init<Response>>
  /** Closes both sides with this error. */
  end(error: RpcError): void
  /** Called once, when the stream closes. */
  onEnd: (() => void) | undefined
}

/**
 * Creates both ends of a stream. Messages are encoded and decoded, and delivered in a later
 * microtask.
 */
export function createStreamPair<Request, Response>(
  request: Codec<Request>,
  response: Codec<Response>,
): StreamPair<Request, Response> {
  let isReported = false
  const reportEnd = () => {
    if (isReported) return
    isReported = true
    pair.onEnd?.()
  }
  const client: StreamEnd<Response, Request> = new StreamEnd('client', request, reportEnd)
  const server: StreamEnd<Request, Response> = new StreamEnd('server', response, reportEnd)
  client.peer = server
  server.peer = client
  const pair: StreamPair<Request, Response> = {
    client,
    server,
    end(error) {
      reportEnd()
      client.finish(error)
      server.finish(error)
    },
    onEnd: undefined,
  }
  return pair
}

class StreamEnd<In, Out> implements MessageStream<In, Init<Out>> {
  readonly #role: 'client' | 'server'
  readonly #codec: Codec<Out>
  readonly #onEnded: () => void
  peer!: StreamEnd<Out, In>
  #receiver: Receiver<In> | undefined
  #receiveQueue: In[] = []
  #isPaused = false
  #isSendClosed = false
  #isFull = false
  #hasPeerEnded = false
  #isEndReported = false
  #outcome: { readonly error: RpcError | undefined } | undefined
  #isClosed = false
  #isDelivering = false
  #isScheduled = false

  constructor(role: 'client' | 'server', codec: Codec<Out>, onEnded: () => void) {
    this.#role = role
    this.#codec = codec
    this.#onEnded = onEnded
  }

  send(message: Init<Out>): boolean {
    return !this.#isSendClosed && this.#post(this.#codec.encode(message).finish())
  }

  sendBytes(bytes: Uint8Array): boolean {
    // The bytes are copied: the receiver may modify them, and the caller may send the same array on
    // other streams.
    return !this.#isSendClosed && this.#post(Uint8Array.from(bytes))
  }

  end(): void {
    if (this.#isSendClosed) return
    this.#isSendClosed = true
    if (this.#role === 'client') {
      this.peer.#handlePeerEnd()
      return
    }
    this.#onEnded()
    this.finish(undefined)
    this.peer.finish(undefined)
  }

  fail(error: RpcError): void {
    if (this.#outcome !== undefined) return
    this.#onEnded()
    this.finish(error)
    this.peer.finish(this.#role === 'client' ? cancelled() : toWireError(error))
  }

  receive(receiver: Receiver<In>): void {
    if (this.#receiver !== undefined)
      throw new ConclaveError('internal', 'receive() has already been called')
    this.#receiver = receiver
    this.#schedule()
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#schedule()
  }

  /** Closes this side. An error is reported even while the stream is paused. */
  finish(error: RpcError | undefined): void {
    if (this.#outcome !== undefined) return
    this.#isSendClosed = true
    this.#outcome = { error }
    this.#schedule()
  }

  #post(bytes: Uint8Array): boolean {
    this.peer.#receiveQueue.push(this.#codec.decode(bytes) as never)
    this.peer.#schedule()
    if (this.peer.#receiveQueue.length >= HIGH_WATER_MARK_MESSAGES) this.#isFull = true
    return !this.#isFull
  }

  #handlePeerEnd(): void {
    this.#hasPeerEnded = true
    this.#schedule()
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    queueMicrotask(() => {
      this.#isScheduled = false
      this.#deliver()
    })
  }

  #deliver(): void {
    const receiver = this.#receiver
    if (receiver === undefined || this.#isClosed || this.#isDelivering) return
    this.#isDelivering = true
    this.#deliverMessages(receiver)
    this.#isDelivering = false
    if (this.#receiveQueue.length > 0 && this.#outcome?.error === undefined) return
    if (this.#hasPeerEnded && !this.#isEndReported && this.#outcome === undefined) {
      this.#isEndReported = true
      receiver.end?.()
    }
    if (this.#outcome === undefined) return
    this.#isClosed = true
    this.#receiveQueue = []
    receiver.close(this.#outcome.error)
  }

  #deliverMessages(receiver: Receiver<In>): void {
    // When a server closes the stream, messages that it has not read are discarded.
    if (this.#role === 'server' && this.#outcome !== undefined) this.#receiveQueue = []
    let taken = 0
    while (taken < this.#receiveQueue.length && !this.#isPaused)
      receiver.message(this.#receiveQueue[taken++]!)
    this.#receiveQueue.splice(0, taken)
    if (taken > 0 && this.#receiveQueue.length === 0) this.peer.#emitDrain()
  }

  #emitDrain(): void {
    if (!this.#isFull || this.#isSendClosed) return
    this.#isFull = false
    queueMicrotask(() => this.#receiver?.drain?.())
  }
}

/** Reduces an error to the status that the remote side receives. */
function toWireError(error: RpcError): RpcError {
  const code = error.code === Status.OK ? Status.UNKNOWN : error.code
  return new RpcError(code, error.details)
}
