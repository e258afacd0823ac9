/**
 * One end of a simulated gRPC stream.
 *
 * When the server calls `end` or `fail`, the stream is over for both sides. The client's `end`
 * closes only its own direction, and its `fail` cancels the stream. Messages are encoded when they
 * are sent and decoded when they arrive, so the processes share no objects. A sender with too many
 * unread messages has to wait for `drain`. Callbacks run in their own promise jobs, never during a
 * call to the stream.
 */

import { cancelled } from '../../client/host/calls/failure.js'
import type { MessageStream, Receiver } from '../../client/host/calls/stream.js'
import type { Codec, Init } from '../../client/wire/codec.js'
import { RpcError, Status } from '../../client/wire/status.js'
import type { ProcessScheduler } from '../../testing/member-clock.js'

/** Numbers of unread messages and bytes at which the sender has to wait. */
export const UNREAD_MESSAGES_MAX = 64
const UNREAD_BYTES_MAX = 256 * 1024

const NOW = Promise.resolve()

/** Sends messages and events to the other end. */
export interface Wire {
  /** Runs a callback on the other side, delayed and in order. */
  post(arrive: () => void): void
  /** Sends a message. A Raft stream may lose, duplicate or reorder it. */
  message(bytes: Uint8Array): void
}

/** Dependencies of a {@link StreamEnd}. */
export interface StreamEndOptions<In, Out> {
  readonly role: 'client' | 'server'
  readonly process: ProcessScheduler
  readonly incoming: Codec<In>
  readonly outgoing: Codec<Out>
  /** Called once, when the stream is over for this end. */
  readonly onOver: () => void
}

/** An end of a stream, held by one process. */
export class StreamEnd<In, Out> implements MessageStream<In, Init<Out>> {
  peer!: StreamEnd<Out, In>
  wire!: Wire
  readonly #options: StreamEndOptions<In, Out>
  #receiver: Receiver<In> | undefined
  #receiveBuffer: In[] = []
  /** Total size of the messages in the receive buffer. */
  #receivedBytes = 0
  #unreadMessages = 0
  #unreadBytes = 0
  #full = false
  #paused = false
  #sealed = false
  #hasPeerEnded = false
  #isEndDelivered = false
  #outcome: { readonly error: RpcError | undefined } | undefined
  #closed = false
  #scheduled = false
  #delivering = false
  /** Whether the other side's half-close has arrived, even if this process is paused. */
  hasHalfCloseArrived = false

  constructor(options: StreamEndOptions<In, Out>) {
    this.#options = options
  }

  /** Whether the stream has ended or failed. */
  get isOver(): boolean {
    return this.#outcome !== undefined
  }

  send(message: Init<Out>): boolean {
    return !this.#sealed && this.#send(this.#options.outgoing.encode(message).finish())
  }

  sendBytes(bytes: Uint8Array): boolean {
    // Copy the bytes, because the same message may be sent to several receivers.
    return !this.#sealed && this.#send(Uint8Array.from(bytes))
  }

  end(): void {
    if (this.#sealed) return
    this.#sealed = true
    if (this.#options.role === 'client') {
      this.wire.post(() => this.peer.#endOfInput())
      return
    }
    this.finish(undefined)
    this.wire.post(() => this.peer.#onPeerFinished(undefined))
  }

  fail(error: RpcError): void {
    if (this.#outcome !== undefined) return
    this.finish(error)
    const received = this.#options.role === 'client' ? cancelled() : toWireError(error)
    this.wire.post(() => this.peer.#onPeerFinished(received))
  }

  receive(receiver: Receiver<In>): void {
    if (this.#receiver !== undefined) throw new Error('receive() can be called only once')
    this.#receiver = receiver
    this.#schedule()
  }

  pause(): void {
    this.#paused = true
  }

  resume(): void {
    this.#paused = false
    this.#schedule()
  }

  /**
   * Receives a message.
   *
   * @param counted whether the sender has counted it as unread. False for copies that the network
   *   makes.
   */
  arrive(bytes: Uint8Array, counted = true): void {
    this.#options.process.run(() => {
      if (this.#outcome !== undefined || this.#hasPeerEnded) return
      this.#receiveBuffer.push(this.#options.incoming.decode(bytes))
      if (counted) this.#receivedBytes += bytes.length
      else this.peer.#unreadMessages++
      this.#deliver()
    })
  }

  /** Records that a message will never arrive, so that the sender does not wait for it. */
  onMessageLost(bytes: number): void {
    this.#unreadMessages--
    this.#unreadBytes -= bytes
    if (this.#full && this.#unreadMessages === 0) void NOW.then(() => this.#drain())
  }

  /** Ends the stream for this side. An error is reported even while the receiver is paused. */
  finish(error: RpcError | undefined): void {
    if (this.#outcome !== undefined) return
    this.#sealed = true
    this.#outcome = { error }
    this.#options.onOver()
    this.#schedule()
  }

  #send(bytes: Uint8Array): boolean {
    this.#unreadMessages++
    this.#unreadBytes += bytes.length
    if (this.#unreadMessages >= UNREAD_MESSAGES_MAX || this.#unreadBytes >= UNREAD_BYTES_MAX)
      this.#full = true
    this.wire.message(bytes)
    return !this.#full
  }

  /** Called when the other side has ended the stream, after its last message has arrived. */
  #onPeerFinished(error: RpcError | undefined): void {
    this.#options.process.run(() => this.finish(error))
  }

  #endOfInput(): void {
    this.hasHalfCloseArrived = true
    this.#options.process.run(() => {
      this.#hasPeerEnded = true
      this.#schedule()
    })
  }

  #schedule(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    // This does the same as queueMicrotask, but is much faster.
    void NOW.then(() =>
      this.#options.process.run(() => {
        this.#scheduled = false
        this.#deliver()
      }),
    )
  }

  #deliver(): void {
    const receiver = this.#receiver
    if (receiver === undefined || this.#closed || this.#delivering) return
    this.#delivering = true
    this.#deliverMessages(receiver)
    this.#delivering = false
    if (this.#receiveBuffer.length > 0 && this.#outcome?.error === undefined) return
    if (this.#hasPeerEnded && !this.#isEndDelivered && this.#outcome === undefined) {
      this.#isEndDelivered = true
      receiver.end?.()
    }
    if (this.#outcome === undefined) return
    this.#closed = true
    this.#receiveBuffer = []
    receiver.close(this.#outcome.error)
  }

  #deliverMessages(receiver: Receiver<In>): void {
    // Once the server has ended the stream, messages that it has not read are dropped.
    if (this.#options.role === 'server' && this.#outcome !== undefined) this.#receiveBuffer = []
    let taken = 0
    while (taken < this.#receiveBuffer.length && !this.#paused)
      receiver.message(this.#receiveBuffer[taken++]!)
    if (taken === 0) return
    this.#receiveBuffer.splice(0, taken)
    const bytes = this.#receiveBuffer.length === 0 ? this.#receivedBytes : 0
    this.#receivedBytes -= bytes
    this.peer.#onMessagesRead(taken, bytes, this.wire)
  }

  /**
   * Called when the other side has read messages. Its `wire` notifies this side if it is waiting.
   */
  #onMessagesRead(messages: number, bytes: number, wire: Wire): void {
    this.#unreadMessages -= messages
    this.#unreadBytes -= bytes
    if (this.#full && this.#unreadMessages === 0) wire.post(() => this.#drain())
  }

  #drain(): void {
    this.#options.process.run(() => {
      if (!this.#full || this.#unreadMessages >= UNREAD_MESSAGES_MAX || this.#outcome !== undefined)
        return
      this.#full = false
      this.#receiver?.drain?.()
    })
  }
}

/** Returns the error that the other side gets: only the code and the text are transmitted. */
function toWireError(error: RpcError): RpcError {
  const code = error.code === Status.OK ? Status.UNKNOWN : error.code
  return new RpcError(code, error.details)
}

/** Creates the error for a stream whose connection has broken. */
export function createConnectionBrokenError(): RpcError {
  return new RpcError(Status.UNAVAILABLE, 'the connection broke')
}
