/** Constants and errors of HTTP/2 (RFC 9113). */

/** Size of a frame's header in bytes. */
export const FRAME_HEADER_BYTES = 9

/** Size in bytes of the largest payload that this server accepts: the protocol's default. */
export const FRAME_BYTES_MAX = 16_384

/** First bytes of every HTTP/2 connection. */
export const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', 'latin1')

/** Frame types, section 6. */
export const FrameType = {
  DATA: 0,
  HEADERS: 1,
  PRIORITY: 2,
  RST_STREAM: 3,
  SETTINGS: 4,
  PUSH_PROMISE: 5,
  PING: 6,
  GOAWAY: 7,
  WINDOW_UPDATE: 8,
  CONTINUATION: 9,
} as const

/** Frame flags. The meaning of a bit depends on the frame type. */
export const Flag = { ACK: 1, END_STREAM: 1, END_HEADERS: 4, PADDED: 8, PRIORITY: 32 } as const

/** Settings, section 6.5.2. */
export const Setting = {
  HEADER_TABLE_SIZE: 1,
  ENABLE_PUSH: 2,
  MAX_CONCURRENT_STREAMS: 3,
  INITIAL_WINDOW_SIZE: 4,
  MAX_FRAME_SIZE: 5,
  MAX_HEADER_LIST_SIZE: 6,
} as const

/** Error codes, section 7. */
export const ErrorCode = {
  NO_ERROR: 0,
  PROTOCOL_ERROR: 1,
  INTERNAL_ERROR: 2,
  FLOW_CONTROL_ERROR: 3,
  STREAM_CLOSED: 5,
  FRAME_SIZE_ERROR: 6,
  REFUSED_STREAM: 7,
  CANCEL: 8,
  COMPRESSION_ERROR: 9,
  ENHANCE_YOUR_CALM: 11,
} as const

/** The client violated the protocol: the server closes the connection with a GOAWAY frame. */
export class ConnectionError extends Error {
  override readonly name = 'ConnectionError'

  /** @param code one of {@link ErrorCode}. */
  constructor(
    readonly code: number,
    message: string,
  ) {
    super(message)
  }
}

/** The client violated the protocol on one stream: the server resets the stream. */
export class StreamError extends Error {
  override readonly name = 'StreamError'

  /** @param code one of {@link ErrorCode}. */
  constructor(
    readonly streamId: number,
    readonly code: number,
    message: string,
  ) {
    super(message)
  }
}

/** Reads a stream id or a window size: a 32-bit number whose highest bit is reserved. */
export function readUint31(bytes: Uint8Array, at: number): number {
  return (
    ((bytes[at]! & 0x7f) << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!
  )
}

/** Encodes an unsigned 32-bit integer. */
export function encodeUint32(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4)
  bytes.writeUInt32BE(value)
  return bytes
}
