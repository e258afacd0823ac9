/** Joins HEADERS and CONTINUATION frames into complete header blocks. */

import { ConnectionError, ErrorCode, Flag, FrameType, readUint31 } from './frames.js'

/** Maximum size in bytes of a compressed header block, in all its frames together. */
const BLOCK_BYTES_MAX = 32 * 1024
/** Size in bytes of the priority fields in a HEADERS frame. */
const PRIORITY_BYTES = 5

/**
 * Receives a header block that lies between two offsets of a buffer. The buffer is reused, so copy
 * anything that you keep. `flags` are those of the HEADERS frame.
 */
export type HeaderBlockHandler = (
  streamId: number,
  flags: number,
  bytes: Buffer,
  from: number,
  end: number,
) => void

/** Reads the header blocks of one connection. */
export class HeaderBlocks {
  readonly #onBlock: HeaderBlockHandler
  /** The block that continues in CONTINUATION frames. */
  #open: { readonly streamId: number; readonly flags: number; block: Buffer } | undefined

  constructor(onBlock: HeaderBlockHandler) {
    this.#onBlock = onBlock
  }

  /** @throws {ConnectionError} if a frame interrupts a header block. */
  assertOrder(type: number, streamId: number): void {
    if (this.#open === undefined) return
    if (type !== FrameType.CONTINUATION || streamId !== this.#open.streamId)
      throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'a frame within a header block')
  }

  /** Handles the payload of a HEADERS frame. @throws {ConnectionError} */
  onHeaders(streamId: number, flags: number, bytes: Buffer, start: number, stop: number): void {
    let from = start
    let end = stop
    if (flags & Flag.PADDED) end -= bytes[from++] ?? 0
    if (flags & Flag.PRIORITY) {
      if (end - from >= PRIORITY_BYTES && readUint31(bytes, from) === streamId)
        throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'a stream that depends on itself')
      from += PRIORITY_BYTES
    }
    if (end < from) throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'padding beyond the frame')
    if (flags & Flag.END_HEADERS) this.#onBlock(streamId, flags, bytes, from, end)
    else this.#open = { streamId, flags, block: Buffer.from(bytes.subarray(from, end)) }
  }

  /** Handles the payload of a CONTINUATION frame. @throws {ConnectionError} */
  onContinuation(flags: number, payload: Buffer): void {
    const open = this.#open
    if (open === undefined)
      throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'CONTINUATION without HEADERS')
    open.block = Buffer.concat([open.block, payload])
    if (open.block.length > BLOCK_BYTES_MAX)
      throw new ConnectionError(ErrorCode.ENHANCE_YOUR_CALM, 'a header block that is too large')
    if (!(flags & Flag.END_HEADERS)) return
    this.#open = undefined
    this.#onBlock(open.streamId, open.flags, open.block, 0, open.block.length)
  }
}
