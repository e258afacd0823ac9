/** Sends the responses on a connection, within the client's flow-control windows. */

import type { RpcError } from '../../../../client/wire/status.js'
import { DataSender } from '../frames/data-sender.js'
import { Flag, FrameType } from '../frames/frames.js'
import type { AbuseMeter } from './abuse-meter.js'
import type { Call } from './call.js'
import { encodeErrorTrailers, encodeHttpStatus } from './response-headers.js'
import type { ResponseWriter } from './response-writer.js'

/** Body of the response to a request that is not a gRPC call. */
const NOT_GRPC_TEXT = Buffer.from('This port speaks gRPC over HTTP/2.\n', 'latin1')
const NO_PAYLOAD: Buffer = Buffer.alloc(0)

/** The outgoing side of one connection. */
export class ResponseSender extends DataSender<Call> {
  readonly #writer: ResponseWriter
  readonly #meter: AbuseMeter
  readonly #onFinished: (call: Call, error: RpcError | undefined) => void

  /** @param onFinished called after a call's status has been written. */
  constructor(
    writer: ResponseWriter,
    meter: AbuseMeter,
    onFinished: (call: Call, error: RpcError | undefined) => void,
  ) {
    super(writer)
    this.#writer = writer
    this.#meter = meter
    this.#onFinished = onFinished
  }

  /** Sends the response to a unary call, which ends the call. */
  respond(call: Call, message: Uint8Array): void {
    if (!call.hasClientEnded || !this.fits(call, message.length)) {
      this.send(call, [message], undefined)
      this.finish(call, undefined)
      return
    }
    this.#meter.recordResponse()
    this.recordSent(call, message.length)
    this.#writer.writeResponse(call.id, message)
    this.#onFinished(call, undefined)
  }

  /** Sends one message. */
  send(call: Call, pieces: readonly Uint8Array[], onWritten: (() => void) | undefined): void {
    if (call.isClosed) return
    this.#meter.recordResponse()
    if (!call.hasSentHeaders) {
      call.hasSentHeaders = true
      this.#writer.writeHeaders(call.id)
    }
    this.sendMessage(call, pieces, onWritten)
    if (call.unsent?.length) call.onUnsent?.(call.unsent.length)
  }

  /** Starts the response to a request that is not a gRPC call. */
  sendHttpHeaders(call: Call, block: Buffer): void {
    if (call.isClosed) return
    this.#meter.recordResponse()
    call.hasSentHeaders = true
    this.#writer.writeHeaderBlock(0, call.id, block)
  }

  /** Continues the response to a request that is not a gRPC call. */
  sendHttpBody(call: Call, bytes: Uint8Array, onWritten: () => void): void {
    this.#meter.recordResponse()
    this.sendBytes(call, [bytes], onWritten)
  }

  /** Rejects a request that is not a gRPC call. */
  reject(call: Call, httpStatus: number): void {
    call.hasSentHeaders = true
    this.#writer.writeHeaderBlock(0, call.id, encodeHttpStatus(httpStatus))
    if (call.metadata[':method'] !== 'HEAD') this.sendBytes(call, [NOT_GRPC_TEXT], undefined)
    this.finish(call, undefined)
  }

  /** Ends a call once everything has been sent, or immediately if there is an error. */
  finish(call: Call, error: RpcError | undefined): void {
    if (call.isClosed || call.outcome !== undefined) return
    call.outcome = { error }
    if (error !== undefined) this.remove(call)
    if (!call.unsent?.length) this.#writeOutcome(call)
  }

  protected override onDataSent(call: Call): void {
    call.onUnsent?.(0)
    if (call.outcome !== undefined) this.#writeOutcome(call)
  }

  #writeOutcome(call: Call): void {
    const { error } = call.outcome!
    if (call.headers.rejection?.kind === 'http')
      this.#writer.writeFrame(FrameType.DATA, Flag.END_STREAM, call.id, NO_PAYLOAD)
    else if (error !== undefined) {
      const trailers = encodeErrorTrailers(error, !call.hasSentHeaders)
      this.#writer.writeHeaderBlock(Flag.END_STREAM, call.id, trailers)
    } else {
      if (!call.hasSentHeaders) this.#writer.writeHeaders(call.id)
      this.#writer.writeTrailers(call.id)
    }
    this.#onFinished(call, error)
  }
}
