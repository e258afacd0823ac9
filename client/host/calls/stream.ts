/**
 * A stream of messages, with the same interface for client and server. It uses callbacks, which are
 * cheaper than promises and run in a deterministic order.
 */

import type { RpcError } from '../../wire/status.js'

/** Receives the events of a stream. Callbacks never overlap and must not throw. */
export interface Receiver<In> {
  message(message: In): void
  /** The remote side will send no more messages (half-close). This side may still send. */
  end?(): void
  /** There is room for more messages after `send` has returned false. */
  drain?(): void
  /**
   * The stream has closed. Called exactly once, after all other callbacks. `undefined` means status
   * OK.
   */
  close(error: RpcError | undefined): void
}

/** One end of a stream. Receives `In` and sends `Out`. */
export interface MessageStream<In, Out> {
  /**
   * Queues a message. Returns false if the caller should wait for `drain` before it sends more.
   * Once this side has ended or the stream has closed, does nothing and returns false.
   */
  send(message: Out): boolean
  /**
   * Sends an encoded message. Useful for sending the same message on many streams, since it is
   * encoded only once.
   */
  sendBytes(bytes: Uint8Array): boolean
  /** Ends this side. On the client, this is a half-close; on the server, status OK. */
  end(): void
  /** Closes the stream at once. A client cancels the call; a server sends the error's status. */
  fail(error: RpcError): void
  /**
   * Starts delivery. Must be called only once. Messages that arrive earlier are kept, and flow
   * control limits their number.
   */
  receive(receiver: Receiver<In>): void
  /** Stops delivery until `resume` is called. Flow control then stops the sender. */
  pause(): void
  resume(): void
}
