/** An HTTP/2 client that sends arbitrary bytes and records the server's frames. */

import { connect, type Socket } from 'node:net'
import {
  encodeRequestHeaders,
  FrameType,
  frame,
  grpcMessage,
  PREFACE,
} from '../../../../test/support/bytes/http2-bytes.js'
import { FrameReader } from '../frames/frame-reader.js'
import { FRAME_HEADER_BYTES, readUint31 } from '../frames/frames.js'

/** A frame that the server has sent. */
export interface ReceivedFrame {
  readonly type: number
  readonly flags: number
  readonly stream: number
  readonly payload: Buffer
}

/** The first bytes of a connection: the preface and an empty SETTINGS frame. */
export const OPENING = Buffer.concat([PREFACE, frame(FrameType.SETTINGS, 0, 0, Buffer.alloc(0))])

/**
 * Encodes a complete unary request.
 *
 * @param headers additional header fields, encoded as literals.
 */
export function request(
  stream: number,
  path: string,
  message: Uint8Array,
  headers: Buffer = Buffer.alloc(0),
): Buffer {
  const block = Buffer.concat([encodeRequestHeaders('http://h:1', path), headers])
  return Buffer.concat([
    frame(FrameType.HEADERS, 4, stream, block),
    frame(FrameType.DATA, 1, stream, grpcMessage(message)),
  ])
}

/** A connection to a listener on a loopback address. */
export class RawClient {
  readonly frames: ReceivedFrame[] = []
  readonly socket: Socket
  readonly closed: Promise<void>
  #waiters: (() => void)[] = []
  #isClosed = false

  constructor(url: string) {
    this.socket = connect(Number(new URL(url).port), '127.0.0.1')
    const reader = new FrameReader((bytes, at, end) => {
      this.frames.push({
        type: bytes[at + 3]!,
        flags: bytes[at + 4]!,
        stream: readUint31(bytes, at + 5),
        payload: Buffer.from(bytes.subarray(at + FRAME_HEADER_BYTES, end)),
      })
    })
    this.socket.on('error', () => {})
    this.socket.on('data', (chunk: Buffer) => {
      reader.read(chunk)
      this.#wake()
    })
    this.closed = new Promise((resolve) =>
      this.socket.on('close', () => {
        this.#isClosed = true
        this.#wake()
        resolve()
      }),
    )
  }

  send(...parts: readonly Uint8Array[]): void {
    this.socket.write(Buffer.concat(parts))
  }

  /** Resolves with the first frame that matches. Rejects if the connection closes first. */
  async receive(matches: (frame: ReceivedFrame) => boolean): Promise<ReceivedFrame> {
    for (;;) {
      const found = this.frames.find(matches)
      if (found !== undefined) return found
      if (this.#isClosed) throw new Error('the connection is closed')
      await new Promise<void>((resolve) => this.#waiters.push(resolve))
    }
  }

  /** Waits until the server has ended a stream. Returns the bytes of its DATA frames. */
  async response(stream: number): Promise<Buffer> {
    await this.receive((one) => one.stream === stream && (one.flags & 1) === 1)
    const data = this.frames.filter((one) => one.stream === stream && one.type === FrameType.DATA)
    return Buffer.concat(data.map(({ payload }) => payload))
  }

  #wake(): void {
    for (const wake of this.#waiters.splice(0)) wake()
  }
}
