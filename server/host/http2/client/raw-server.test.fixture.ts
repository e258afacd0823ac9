/** An HTTP/2 server that records the client's frames and sends arbitrary bytes. */

import { createServer, type Server, type Socket } from 'node:net'
import {
  FrameType,
  frame,
  grpcMessage,
  PREFACE,
} from '../../../../test/support/bytes/http2-bytes.js'
import { FrameReader } from '../frames/frame-reader.js'
import { encodeUint32, FRAME_HEADER_BYTES, readUint31 } from '../frames/frames.js'
import { encodeLiteral } from '../frames/hpack-encoder.js'
import { encodeSettings } from '../frames/settings.js'
import type { ReceivedFrame } from '../server/raw-client.test.fixture.js'

const END_HEADERS = 4
const END_STREAM = 1

/** Creates a HEADERS frame with these fields. */
export function headers(stream: number, fields: Record<string, string>, isLast = false): Buffer {
  const block = Object.entries(fields).map(([name, value]) => encodeLiteral(name, value))
  const flags = END_HEADERS | (isLast ? END_STREAM : 0)
  return frame(FrameType.HEADERS, flags, stream, Buffer.concat(block))
}

/** Creates a complete response with one message. */
export function response(stream: number, message: Uint8Array = Buffer.alloc(0)): Buffer {
  return Buffer.concat([
    headers(stream, { ':status': '200', 'content-type': 'application/grpc' }),
    frame(FrameType.DATA, 0, stream, grpcMessage(message)),
    headers(stream, { 'grpc-status': '0' }, true),
  ])
}

/** Creates a SETTINGS frame from pairs of a setting and its value. */
export function settings(...pairs: readonly (readonly [number, number])[]): Buffer {
  return frame(FrameType.SETTINGS, 0, 0, encodeSettings(pairs))
}

/** One connection of a client. */
export class RawConnection {
  readonly frames: ReceivedFrame[] = []
  readonly closed: Promise<void>
  readonly #socket: Socket
  #waiters: (() => void)[] = []
  #pings = 1

  constructor(socket: Socket) {
    this.#socket = socket
    const reader = new FrameReader((bytes, at, end) => {
      this.frames.push({
        type: bytes[at + 3]!,
        flags: bytes[at + 4]!,
        stream: readUint31(bytes, at + 5),
        payload: Buffer.from(bytes.subarray(at + FRAME_HEADER_BYTES, end)),
      })
    })
    let unreadPreface = PREFACE.length
    socket.on('error', () => {})
    socket.on('data', (chunk: Buffer) => {
      const skipped = Math.min(unreadPreface, chunk.length)
      unreadPreface -= skipped
      try {
        reader.read(chunk.subarray(skipped))
      } catch {
        // The client tries TLS after a failure.
        socket.destroy()
      }
      for (const wake of this.#waiters.splice(0)) wake()
    })
    this.closed = new Promise((resolve) => socket.on('close', () => resolve()))
  }

  send(...parts: readonly Uint8Array[]): void {
    this.#socket.write(Buffer.concat(parts))
  }

  /** Resolves with the first frame of this type on this stream. */
  receive(type: number, stream = 0): Promise<ReceivedFrame> {
    return this.#receive((each) => each.type === type && each.stream === stream)
  }

  /** Waits until the client has handled everything that was sent to it. */
  async roundTrip(): Promise<void> {
    const payload = encodeUint32(this.#pings++)
    this.send(frame(FrameType.PING, 0, 0, Buffer.concat([payload, payload])))
    await this.#receive((each) => each.type === FrameType.PING && each.payload.includes(payload))
  }

  async #receive(matches: (frame: ReceivedFrame) => boolean): Promise<ReceivedFrame> {
    for (;;) {
      const found = this.frames.find(matches)
      if (found !== undefined) return found
      await new Promise<void>((resolve) => this.#waiters.push(resolve))
    }
  }

  destroy(): void {
    this.#socket.destroy()
  }
}

/** A server on a loopback address. */
export class RawServer {
  readonly connections: RawConnection[] = []
  readonly #server: Server
  #waiters: (() => void)[] = []

  private constructor() {
    this.#server = createServer((socket) => {
      this.connections.push(new RawConnection(socket))
      for (const wake of this.#waiters.splice(0)) wake()
    })
  }

  static async listen(): Promise<RawServer> {
    const server = new RawServer()
    await new Promise<void>((resolve) => server.#server.listen(0, '127.0.0.1', resolve))
    return server
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as { port: number }).port}`
  }

  /** Resolves with the connection that is accepted as the `index`th one, from 0. */
  async connection(index: number): Promise<RawConnection> {
    while (this.connections[index] === undefined)
      await new Promise<void>((resolve) => this.#waiters.push(resolve))
    return this.connections[index]
  }

  close(): void {
    this.#server.close()
    for (const connection of this.connections) connection.destroy()
  }
}
