/** Connects a streaming call of either side to the stream that its caller or handler uses. */

import { GrpcStream } from '../../../../client/host/grpc/stream.js'
import type { Codec } from '../../../../client/wire/codec.js'
import type { RpcError } from '../../../../client/wire/status.js'

/** The methods of a call that its stream uses. */
export interface StreamedCall {
  /** Passes the next message to the stream as soon as it has arrived. */
  read(): void
  /** Sends one message. */
  write(bytes: Buffer, onWritten: () => void): void
  /** Ends this side once everything has been sent. */
  end(): void
  /** Ends the call with an error. */
  cancel(error: RpcError): void
}

/** The stream of one call. */
export class CallStream extends GrpcStream<unknown, unknown> {
  readonly #call: StreamedCall

  /** @param codec encodes the messages that this side sends. */
  constructor(call: StreamedCall, codec: Codec<unknown>) {
    super(codec)
    this.#call = call
  }

  override onMessage(message: unknown): void {
    super.onMessage(message)
  }

  override onPeerEnd(): void {
    super.onPeerEnd()
  }

  onCallClosed(error: RpcError | undefined): void {
    // Deferred, because the stream's user may still be running the function that closed the call.
    queueMicrotask(() => this.onClose(error))
  }

  protected override startRead(): void {
    this.#call.read()
  }

  protected override write(bytes: Buffer, done: () => void): void {
    this.#call.write(bytes, done)
  }

  protected override finish(): void {
    this.#call.end()
  }

  protected override abort(error: RpcError): void {
    this.#call.cancel(error)
  }
}
