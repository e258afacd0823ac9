/**
 * Writes the responses of one connection.
 *
 * The first response adds its headers to the client's HPACK table. Later responses refer to them,
 * with two bytes for the headers and one for the trailers.
 */

import {
  COPIED_BYTES_MAX,
  FrameWriter,
  MESSAGE_PREFIX_BYTES,
  writeFrameHeader,
  writeMessagePrefix,
} from '../frames/frame-writer.js'
import { Flag, FRAME_HEADER_BYTES, FrameType } from '../frames/frames.js'

/**
 * Size in bytes of a response without its message: three frame headers, three bytes of header
 * blocks, and the prefix.
 */
const RESPONSE_OVERHEAD_BYTES = 3 * FRAME_HEADER_BYTES + 3 + MESSAGE_PREFIX_BYTES

const STATUS_200 = 0x88
/** The header field that refers to the newest entry in the client's dynamic table. */
const NEWEST_ENTRY = 0x80 | 62
const CONTENT_TYPE = Buffer.from('application/grpc', 'latin1')
const GRPC_STATUS_0 = Buffer.from('\x0bgrpc-status\x010', 'latin1')
/** Headers of the first response. The client adds the literal `content-type` to its HPACK table. */
const FIRST_HEADERS = Buffer.concat([
  Buffer.from([STATUS_200, 0x5f, CONTENT_TYPE.length]),
  CONTENT_TYPE,
])
const FIRST_TRAILERS = Buffer.concat([Buffer.from([0x40]), GRPC_STATUS_0])
/** The same headers, for a client whose HPACK table is not used. */
const LITERAL_HEADERS = Buffer.concat([
  Buffer.from([STATUS_200, 0x0f, 0x10, CONTENT_TYPE.length]),
  CONTENT_TYPE,
])
const LITERAL_TRAILERS = Buffer.concat([Buffer.from([0x00]), GRPC_STATUS_0])

/** A writer that encodes the headers of responses. */
export class ResponseWriter extends FrameWriter {
  /** Header blocks of a successful response, for the current state of the client's table. */
  #headers: Buffer = FIRST_HEADERS
  #trailers: Buffer = FIRST_TRAILERS
  #isTableFilled = false

  override disableTable(): void {
    super.disableTable()
    this.#isTableFilled = false
    this.#headers = LITERAL_HEADERS
    this.#trailers = LITERAL_TRAILERS
  }

  /** Writes a successful unary response: headers, one message, trailers. */
  writeResponse(streamId: number, message: Uint8Array): void {
    const { length } = message
    if (!this.#isTableFilled || length > COPIED_BYTES_MAX) {
      this.writeHeaders(streamId)
      this.writeMessage(streamId, message)
      this.writeTrailers(streamId)
      return
    }
    // Writes all three frames at once, because most calls take this path.
    const at = this.reserve(RESPONSE_OVERHEAD_BYTES + length)
    const block = this.block
    writeFrameHeader(block, at, 2, FrameType.HEADERS, Flag.END_HEADERS, streamId)
    block[at + 9] = STATUS_200
    block[at + 10] = NEWEST_ENTRY + 1
    writeFrameHeader(block, at + 11, MESSAGE_PREFIX_BYTES + length, FrameType.DATA, 0, streamId)
    writeMessagePrefix(block, at + 20, length)
    block.set(message, at + 25)
    const end = at + 25 + length
    const flags = Flag.END_HEADERS | Flag.END_STREAM
    writeFrameHeader(block, end, 1, FrameType.HEADERS, flags, streamId)
    block[end + 9] = NEWEST_ENTRY
  }

  /** Writes the headers of a response. */
  writeHeaders(streamId: number): void {
    this.writeHeaderBlock(0, streamId, this.#headers)
    if (this.#headers === FIRST_HEADERS) this.#headers = Buffer.from([STATUS_200, NEWEST_ENTRY])
  }

  /** Writes the trailers of a successful response, after its headers. */
  writeTrailers(streamId: number): void {
    this.writeHeaderBlock(Flag.END_STREAM, streamId, this.#trailers)
    if (this.#trailers !== FIRST_TRAILERS) return
    // The newest entry in the table is `grpc-status`, and the one before it is `content-type`.
    this.#isTableFilled = true
    this.#trailers = Buffer.from([NEWEST_ENTRY])
    this.#headers = Buffer.from([STATUS_200, NEWEST_ENTRY + 1])
  }
}
