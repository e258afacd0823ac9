/** Base class for both ends of a gRPC stream, with flow control in both directions. */

import { ConclaveError } from '../../errors.js'
import { type Codec, encodeBytes, type Init } from '../../wire/codec.js'
import type { RpcError } from '../../wire/status.js'
import type { MessageStream, Receiver } from '../calls/stream.js'
import { queueMicrotask } from '../runtime/real-timers.js'

/** Number of unsent bytes at which `send` starts to return false. */
export const HIGH_WATER_MARK_BYTES = 64 * 1024

/** Returns the same bytes as a Buffer, which grpc-js needs, without copying them. */
export function toBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes)
    ? bytes
    : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

/**
 * One end of a stream. Subclasses connect it to a client or server call of grpc-js.
 *
 * grpc-js delivers one message per `startRead`, so a paused stream does not request the next one.
 * Once {@link HIGH_WATER_MARK_BYTES} bytes are unsent, `send` returns false until all of them have
 * been sent.
 */
export abstract class GrpcStream<In, Out> implements MessageStream<In, Init<Out>> {
  readonly #codec: Codec<Out>
  #receiver: Receiver<In> | undefined
  /** Message that arrived while the stream was paused. */
  #heldMessage: { readonly message: In } | undefined
  #isPaused = false
  #isReading = false
  #isDelivering = false
  #hasPeerEnded = false
  #unsentBytes = 0
  #isFull = false
  /** Whether this side can no longer send. */
  #isSendClosed = false
  /** Set once the stream has closed, even if the receiver does not know it yet. */
  #outcome: { readonly error: RpcError | undefined } | undefined
  #isClosed = false

  protected constructor(codec: Codec<Out>) {
    this.#codec = codec
  }

  /**
   * Requests one message. As a result, {@link onMessage} or {@link onPeerEnd} is called, possibly
   * at once.
   */
  protected abstract startRead(): void
  /** Writes bytes, and calls `done` when they have been sent. */
  protected abstract write(bytes: Buffer, done: () => void): void
  /** Closes this side once all messages have been sent. */
  protected abstract finish(): void
  /** Closes both sides with an error. */
  protected abstract abort(error: RpcError): void

  send(message: Init<Out>): boolean {
    return !this.#isSendClosed && this.sendBytes(encodeBytes(this.#codec, message))
  }

  sendBytes(bytes: Uint8Array): boolean {
    if (this.#isSendClosed) return false
    const length = bytes.length
    this.#unsentBytes += length
    if (this.#unsentBytes >= HIGH_WATER_MARK_BYTES) this.#isFull = true
    this.write(toBuffer(bytes), () => this.#handleWritten(length))
    return !this.#isFull
  }

  end(): void {
    if (this.#isSendClosed) return
    this.#isSendClosed = true
    this.finish()
  }

  fail(error: RpcError): void {
    if (this.#outcome !== undefined) return
    this.#isSendClosed = true
    this.abort(error)
  }

  receive(receiver: Receiver<In>): void {
    if (this.#receiver !== undefined)
      throw new ConclaveError('internal', 'receive() has already been called')
    this.#receiver = receiver
    queueMicrotask(() => this.#deliver())
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    queueMicrotask(() => this.#deliver())
  }

  /** Requests the first message even though there is no receiver yet. */
  protected readAhead(): void {
    this.#isReading = true
    this.startRead()
  }

  /** Called for each message. */
  protected onMessage(message: In): void {
    this.#isReading = false
    if (this.#isClosed) return
    if (this.#isFlowing()) this.#receiver!.message(message)
    else this.#heldMessage = { message }
    this.#deliver()
  }

  /** Called when the remote side has finished sending. */
  protected onPeerEnd(): void {
    if (this.#outcome !== undefined) return
    this.#hasPeerEnded = true
    this.#deliver()
  }

  /**
   * Called when the stream has closed. The receiver learns of an error at once, and of success
   * after the last message.
   */
  protected onClose(error: RpcError | undefined): void {
    if (this.#outcome !== undefined) return
    this.#outcome = { error }
    this.#isSendClosed = true
    this.#deliver()
  }

  #isFlowing(): boolean {
    return this.#receiver !== undefined && !this.#isPaused && !this.#isClosed
  }

  #handleWritten(length: number): void {
    this.#unsentBytes -= length
    if (!this.#isFull || this.#unsentBytes > 0 || this.#isSendClosed) return
    this.#isFull = false
    this.#receiver?.drain?.()
  }

  /** Delivers what has arrived, in order, and requests more. */
  #deliver(): void {
    const receiver = this.#receiver
    if (receiver === undefined || this.#isClosed || this.#isDelivering) return
    this.#isDelivering = true
    if (this.#heldMessage !== undefined && !this.#isPaused) {
      const { message } = this.#heldMessage
      this.#heldMessage = undefined
      receiver.message(message)
    }
    // Not recursive: one data frame may contain thousands of messages.
    while (
      this.#isFlowing() &&
      !this.#isReading &&
      !this.#hasPeerEnded &&
      this.#outcome === undefined
    ) {
      this.#isReading = true
      this.startRead()
    }
    this.#isDelivering = false
    if (this.#heldMessage !== undefined && this.#outcome?.error === undefined) return
    if (this.#hasPeerEnded && this.#outcome === undefined) this.#emitEnd(receiver)
    if (this.#outcome !== undefined && !this.#isClosed) {
      this.#isClosed = true
      this.#heldMessage = undefined
      receiver.close(this.#outcome.error)
    }
  }

  #isEndReported = false
  #emitEnd(receiver: Receiver<In>): void {
    if (this.#isEndReported) return
    this.#isEndReported = true
    receiver.end?.()
  }
}
