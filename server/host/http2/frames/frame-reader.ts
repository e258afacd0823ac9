/** Splits the bytes of a socket into HTTP/2 frames. */

import { ConnectionError, ErrorCode, FRAME_BYTES_MAX, FRAME_HEADER_BYTES } from './frames.js'

/**
 * Receives a frame that lies between two offsets of a buffer. The buffer is reused, so copy
 * anything that you keep.
 */
export type FrameHandler = (bytes: Buffer, at: number, end: number) => void

/** Reads frames in place, and copies only those that arrive in pieces. */
export class FrameReader {
  readonly #onFrame: FrameHandler
  /** The incomplete frame, or its incomplete header. */
  #partial: Buffer = Buffer.allocUnsafe(FRAME_HEADER_BYTES)
  #partialBytes = 0

  constructor(onFrame: FrameHandler) {
    this.#onFrame = onFrame
  }

  /**
   * Reads the next bytes of the socket.
   *
   * @param shouldStop called between frames. Default: reads all bytes.
   * @returns the number of bytes that were read.
   * @throws {ConnectionError} if a frame is too large.
   */
  read(chunk: Buffer, shouldStop?: () => boolean): number {
    let at = this.#partialBytes > 0 ? this.#fillPartial(chunk, 0) : 0
    while (chunk.length - at >= FRAME_HEADER_BYTES) {
      const end = at + FRAME_HEADER_BYTES + readPayloadLength(chunk, at)
      if (end > chunk.length) break
      this.#onFrame(chunk, at, end)
      at = end
      if (shouldStop?.()) return at
    }
    while (at < chunk.length) at = this.#fillPartial(chunk, at)
    return at
  }

  /** Adds bytes to the incomplete frame. Returns the offset after them. */
  #fillPartial(chunk: Buffer, from: number): number {
    let at = from
    const fill = (): boolean => {
      const count = Math.min(this.#partial.length - this.#partialBytes, chunk.length - at)
      chunk.copy(this.#partial, this.#partialBytes, at, at + count)
      at += count
      this.#partialBytes += count
      return this.#partialBytes === this.#partial.length
    }
    if (this.#partialBytes < FRAME_HEADER_BYTES) {
      if (!fill()) return at
      const header = this.#partial
      this.#partial = Buffer.allocUnsafe(FRAME_HEADER_BYTES + readPayloadLength(header, 0))
      header.copy(this.#partial)
    }
    if (!fill()) return at
    const frame = this.#partial
    this.#partial = Buffer.allocUnsafe(FRAME_HEADER_BYTES)
    this.#partialBytes = 0
    this.#onFrame(frame, 0, frame.length)
    return at
  }
}

function readPayloadLength(bytes: Buffer, at: number): number {
  const length = (bytes[at]! << 16) | (bytes[at + 1]! << 8) | bytes[at + 2]!
  if (length > FRAME_BYTES_MAX)
    throw new ConnectionError(ErrorCode.FRAME_SIZE_ERROR, `a frame of ${length} bytes`)
  return length
}
