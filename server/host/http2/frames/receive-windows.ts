/**
 * Flow control for the data that the remote side sends.
 *
 * The remote side gets new credit for the connection when data arrives, so that one slow stream does
 * not block the others. It gets new credit for a stream once the receiver has read the message.
 */

import type { FrameWriter } from './frame-writer.js'
import { ErrorCode, encodeUint32, FrameType, StreamError } from './frames.js'

/** Number of bytes that may arrive on one stream before its receiver has read any of them. */
export const STREAM_WINDOW_BYTES = 1024 * 1024
/** Number of bytes that the remote side may send on all streams before this side has received any. */
const CONNECTION_WINDOW_BYTES = 16 * 1024 * 1024
/** The connection window with which the protocol starts. */
const DEFAULT_WINDOW_BYTES = 65_535

/** The state of a stream that its window depends on. */
export interface ReceivingStream {
  readonly id: number
  /** Whether more data may arrive. */
  readonly isReceiving: boolean
  /** Bytes of messages that the receiver has not read. */
  readonly unreadBytes: number
  /** Received bytes for which the remote side has not been given new credit yet. */
  uncreditedBytes: number
}

/** The windows of one connection. */
export class ReceiveWindows {
  readonly #writer: FrameWriter
  /** Received bytes for which the remote side has not been given new credit yet. */
  #uncreditedBytes = 0

  constructor(writer: FrameWriter) {
    this.#writer = writer
    this.#sendUpdate(0, CONNECTION_WINDOW_BYTES - DEFAULT_WINDOW_BYTES)
  }

  /** Counts the payload of a DATA frame, including its padding, for the connection. */
  receive(bytes: number): void {
    this.#uncreditedBytes += bytes
    if (this.#uncreditedBytes < CONNECTION_WINDOW_BYTES / 2) return
    this.#sendUpdate(0, this.#uncreditedBytes)
    this.#uncreditedBytes = 0
  }

  /** Counts the payload for its stream. @throws {StreamError} if the remote side had no credit for it. */
  receiveOn(stream: ReceivingStream, bytes: number): void {
    stream.uncreditedBytes += bytes
    if (stream.uncreditedBytes > STREAM_WINDOW_BYTES)
      throw new StreamError(
        stream.id,
        ErrorCode.FLOW_CONTROL_ERROR,
        'more data than the window allows',
      )
  }

  /** Gives the remote side new credit for a stream if its receiver keeps up. */
  update(stream: ReceivingStream): void {
    const half = STREAM_WINDOW_BYTES / 2
    if (stream.uncreditedBytes < half || stream.unreadBytes >= half || !stream.isReceiving) return
    this.#sendUpdate(stream.id, stream.uncreditedBytes)
    stream.uncreditedBytes = 0
  }

  #sendUpdate(streamId: number, bytes: number): void {
    this.#writer.writeFrame(FrameType.WINDOW_UPDATE, 0, streamId, encodeUint32(bytes))
  }
}
