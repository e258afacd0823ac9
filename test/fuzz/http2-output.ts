/**
 * Checks what a server sends on an HTTP/2 connection, as a strict client would.
 *
 *     headers come before data, and nothing follows the end of a stream
 *     header blocks can be decoded
 *     frames and data stay within the sizes and flow-control windows that the client allows
 */

import {
  Flag,
  FRAME_BYTES_MAX,
  FrameType,
  readUint31,
  Setting,
} from '../../server/host/http2/frames/frames.js'
import { HpackDecoder } from '../../server/host/http2/frames/hpack-decoder.js'
import { FRAME_HEADER_BYTES } from '../support/bytes/http2-bytes.js'

const DEFAULT_WINDOW_BYTES = 65_535
const SETTING_BYTES = 6

/** Upper bounds for the data that a client has allowed. */
export interface AllowedData {
  connection: number
  /** Largest initial window of a stream. */
  initial: number
  /** Largest payload of a frame. */
  frame: number
  /** Additional bytes by stream. */
  readonly streams: Map<number, number>
}

/** Reads the windows that a client has opened from its frames, whether the server accepts them. */
export function readAllowedData(frames: readonly Buffer[]): AllowedData {
  const allowed: AllowedData = {
    connection: DEFAULT_WINDOW_BYTES,
    initial: DEFAULT_WINDOW_BYTES,
    frame: FRAME_BYTES_MAX,
    streams: new Map(),
  }
  for (const frame of frames) {
    const stream = readUint31(frame, 5)
    const payload = frame.subarray(FRAME_HEADER_BYTES)
    if (frame[3] === FrameType.WINDOW_UPDATE && payload.length === 4) {
      const bytes = readUint31(payload, 0)
      if (stream === 0) allowed.connection += bytes
      else allowed.streams.set(stream, (allowed.streams.get(stream) ?? 0) + bytes)
    }
    if (frame[3] !== FrameType.SETTINGS) continue
    for (let at = 0; at + SETTING_BYTES <= payload.length; at += SETTING_BYTES) {
      const [setting, value] = [payload.readUInt16BE(at), payload.readUInt32BE(at + 2)]
      if (setting === Setting.INITIAL_WINDOW_SIZE)
        allowed.initial = Math.max(allowed.initial, value)
      if (setting === Setting.MAX_FRAME_SIZE) allowed.frame = Math.max(allowed.frame, value)
    }
  }
  return allowed
}

interface SentStream {
  hasHeaders: boolean
  hasEnded: boolean
  bytes: number
}

/** Checks the output of one connection. */
export class Http2OutputChecker {
  readonly #allowed: AllowedData
  /** Bytes of an incomplete frame. */
  #rest: Buffer = Buffer.alloc(0)
  readonly #decoder = new HpackDecoder()
  readonly #streams = new Map<number, SentStream>()
  #bytes = 0
  /** Number of frames by type. */
  readonly frames = new Map<number, number>()

  constructor(allowed: AllowedData) {
    this.#allowed = allowed
  }

  /** @throws {Error} if the output violates a rule. */
  read(chunk: Buffer): void {
    let bytes = Buffer.concat([this.#rest, chunk])
    while (bytes.length >= FRAME_HEADER_BYTES) {
      const length = bytes.readUIntBE(0, 3)
      if (length > this.#allowed.frame) throw new Error(`a frame of ${length} bytes`)
      const end = FRAME_HEADER_BYTES + length
      if (bytes.length < end) break
      this.#onFrame(bytes.subarray(0, end))
      bytes = bytes.subarray(end)
    }
    this.#rest = bytes
  }

  #onFrame(frame: Buffer): void {
    const type = frame[3]!
    const flags = frame[4]!
    const id = readUint31(frame, 5)
    const payload = frame.subarray(FRAME_HEADER_BYTES)
    this.frames.set(type, (this.frames.get(type) ?? 0) + 1)
    if (id === 0) return
    let stream = this.#streams.get(id)
    if (stream === undefined) {
      stream = { hasHeaders: false, hasEnded: false, bytes: 0 }
      this.#streams.set(id, stream)
    }
    if (type === FrameType.HEADERS) this.#decoder.decode(payload)
    if (type === FrameType.HEADERS || type === FrameType.DATA) {
      if (stream.hasEnded) throw new Error(`type ${type} after the end of stream ${id}`)
      if (type === FrameType.DATA) this.#countData(id, stream, payload.length)
      stream.hasHeaders = true
    }
    if (type === FrameType.RST_STREAM) stream.hasEnded = true
    else if (type <= FrameType.HEADERS && flags & Flag.END_STREAM) stream.hasEnded = true
  }

  #countData(id: number, stream: SentStream, length: number): void {
    if (!stream.hasHeaders) throw new Error(`data before the headers of stream ${id}`)
    stream.bytes += length
    this.#bytes += length
    const { connection, initial, streams } = this.#allowed
    if (this.#bytes > connection) throw new Error(`${this.#bytes} bytes exceed ${connection}`)
    const allowed = initial + (streams.get(id) ?? 0)
    if (stream.bytes > allowed)
      throw new Error(`${stream.bytes} bytes on stream ${id} exceed ${allowed}`)
  }
}
