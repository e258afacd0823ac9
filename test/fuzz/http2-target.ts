/**
 * Fuzzes the gRPC port with random bytes in random pieces.
 *
 * The frame reader and the header decoder get them first. Then a listener on a loopback socket gets
 * the same pieces, and must respond to a call on another connection after each case.
 */

import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { streaming, unary } from '../../client/host/calls/service.js'
import type { Channel } from '../../client/host/transport.js'
import { GrpcTransport } from '../../client/host/transport-grpc.js'
import { Health, Peer } from '../../client/wire/methods.js'
import { FrameReader } from '../../server/host/http2/frames/frame-reader.js'
import { ConnectionError } from '../../server/host/http2/frames/frames.js'
import { HpackDecoder } from '../../server/host/http2/frames/hpack-decoder.js'
import { Http2Listener } from '../../server/host/http2/server/listener.js'
import type { ListeningServer } from '../../server/host/network/listener.js'
import { FRAME_HEADER_BYTES, randomConnection } from '../support/bytes/http2-bytes.js'
import { fromHex, mutate, splitRandomly, toHex } from '../support/bytes/mutate.js'
import { defineTarget } from './target.js'

type Http2Case = {
  /** The bytes to write, piece by piece, as hexadecimal text. */
  readonly pieces: readonly string[]
  readonly end: 'close' | 'reset' | 'leave'
}

const ANSWER_MS_MAX = 10_000
/** Maximum size of a request, so small that a random length prefix can exceed it. */
const REQUEST_BYTES_MAX = 4096

/** A listener, and a client that it must continue to serve. */
class ListenerUnderTest {
  readonly #listening: ListeningServer
  readonly #channel: Channel
  readonly port: number

  private constructor(listening: ListeningServer) {
    this.#listening = listening
    this.port = Number(new URL(listening.url).port)
    this.#channel = new GrpcTransport().connect(listening.url)
  }

  static async open(): Promise<ListenerUnderTest> {
    const health = unary(Health.check, () => ({ status: 1 }))
    const exchange = streaming(Peer.exchange, (stream) =>
      stream.receive({ message: () => {}, end: () => stream.end(), close: () => {} }),
    )
    const options = { url: 'http://127.0.0.1:0', requestBytesMax: REQUEST_BYTES_MAX }
    return new ListenerUnderTest(await new Http2Listener().listen(options, [health, exchange]))
  }

  /** @throws if it no longer responds. */
  async checkServing(): Promise<void> {
    await this.#channel.call(Health.check, {}, { timeoutMs: ANSWER_MS_MAX })
  }

  async close(): Promise<void> {
    this.#channel.close()
    await this.#listening.close(0)
  }
}

let listenerUnderTest: Promise<ListenerUnderTest> | undefined

/** Fuzzes the gRPC port. */
export const http2Target = defineTarget<Http2Case>({
  name: 'http2',
  about: 'random bytes into the gRPC port: other clients are still served',

  draw(random, known) {
    const pool = known.map((each) => Buffer.concat(each.pieces.map(fromHex)))
    const old = pool.length > 0 && random.chance(0.15) ? random.pick(pool) : undefined
    const right = old ?? randomConnection(random, [Health.check.path, Peer.exchange.path])
    const bytes = random.chance(0.5) ? right : mutate(random, right, pool)
    const end = random.pick(['close', 'reset', 'leave'] as const)
    return { pieces: splitRandomly(random, bytes, random.pick([1, 2, 6, 30])).map(toHex), end }
  },

  async run({ pieces: written, end }) {
    const parts = written.map(fromHex)
    checkFrames(parts)
    listenerUnderTest ??= ListenerUnderTest.open()
    const { port } = await listenerUnderTest
    const socket = connect(port, '127.0.0.1')
    socket.on('error', () => {})
    socket.resume()
    await once(socket, 'connect')
    for (const part of parts) await write(socket, part)
    if (end === 'close') socket.end()
    if (end === 'reset') socket.resetAndDestroy()
    await (await listenerUnderTest).checkServing()
    socket.destroy()
  },

  async close() {
    await (await listenerUnderTest)?.close()
    listenerUnderTest = undefined
  },
})

function write(socket: Socket, part: Buffer): Promise<void> {
  return new Promise((done) => {
    if (socket.destroyed || part.length === 0) done()
    else socket.write(part, () => done())
  })
}

/**
 * Checks that the frames do not depend on how their bytes are split into pieces, and that each
 * header block is either decoded or rejected.
 */
function checkFrames(pieces: readonly Buffer[]): void {
  const whole = readFrames([Buffer.concat(pieces)])
  if (readFrames(pieces).join() !== whole.join())
    throw new Error('the frames depend on how the bytes were split')
  const decoder = new HpackDecoder()
  for (const frame of whole) {
    try {
      decoder.decode(Buffer.from(frame, 'hex').subarray(FRAME_HEADER_BYTES))
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error
    }
  }
}

/**
 * Returns the frames as hexadecimal text, followed by the error that stopped the reader, if any.
 */
function readFrames(pieces: readonly Buffer[]): string[] {
  const frames: string[] = []
  const reader = new FrameReader((bytes, at, end) => frames.push(bytes.toString('hex', at, end)))
  try {
    for (const piece of pieces) reader.read(piece)
  } catch (error) {
    if (!(error instanceof ConnectionError)) throw error
    frames.push(error.message)
  }
  return frames
}
