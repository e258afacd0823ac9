/**
 * A whole HTTP/2 connection in memory: the frame reader, the calls and the responses.
 *
 *     the connection never reports an unexpected error
 *     its output is valid for a strict client, whatever the client has sent
 *     after it has closed, no handler is left
 */

import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { streaming, unary } from '../../client/host/calls/service.js'
import { silentLog } from '../../client/host/log.js'
import { encodeBytes } from '../../client/wire/codec.js'
import { RangeRequest } from '../../client/wire/generated/rpc.js'
import { KV, Watch } from '../../client/wire/methods.js'
import { FlushScheduler } from '../../server/host/http2/frames/flush-scheduler.js'
import { FrameReader } from '../../server/host/http2/frames/frame-reader.js'
import { ConnectionError } from '../../server/host/http2/frames/frames.js'
import { Connection } from '../../server/host/http2/server/connection.js'
import {
  encodeRequestHeaders,
  FrameType,
  frame,
  grpcMessage,
} from '../support/bytes/http2-bytes.js'
import { fromHex, mutate, splitRandomly, toHex } from '../support/bytes/mutate.js'
import type { SeededRandom } from '../support/random.js'
import { Http2OutputChecker, readAllowedData } from './http2-output.js'
import { defineTarget } from './target.js'

type ConnectionCase = {
  /** Bytes after the preface, piece by piece. */
  readonly pieces: readonly string[]
}

const REQUEST_BYTES_MAX = 4096
const RESPONSE_BYTES = [0, 10, 5_000, 20_000, 100_000]
const END_HEADERS = 4
const END_STREAM = 1

/** Acknowledges pings in the same turn, so that a case does not have to wait for them. */
class PromptScheduler extends FlushScheduler {
  override delay(run: () => void): void {
    queueMicrotask(run)
  }
}

/** One end of a connection whose client reads everything at once. */
class MemorySocket extends Duplex {
  readonly remoteAddress = '127.0.0.1'
  readonly remotePort = 1
  readonly #onOutput: (chunk: Buffer) => void

  constructor(onOutput: (chunk: Buffer) => void) {
    super({ allowHalfOpen: false })
    this.#onOutput = onOutput
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, done: (error?: Error) => void): void {
    try {
      this.#onOutput(chunk)
      done()
    } catch (error) {
      done(error as Error)
    }
  }
}

/** Fuzzes a connection. */
export const connectionTarget = defineTarget<ConnectionCase>({
  name: 'connection',
  about: 'frames into an HTTP/2 connection: valid responses, and no handler is left behind',

  draw(random, known) {
    const pool = known.map(({ pieces }) => Buffer.concat(pieces.map(fromHex)))
    const valid =
      pool.length > 0 && random.chance(0.1) ? random.pick(pool) : drawConversation(random)
    const bytes = random.chance(0.5) ? valid : mutate(random, valid, pool)
    return { pieces: splitRandomly(random, bytes, random.pick([1, 3, 20])).map(toHex) }
  },

  async run({ pieces: written }) {
    const pieces = written.map(fromHex)
    const checker = new Http2OutputChecker(readAllowedData(splitFrames(Buffer.concat(pieces))))
    let failure: unknown
    let handlers = 0
    const fail = (error: unknown): void => {
      failure ??= error
    }
    const socket = new MemorySocket((chunk) => {
      try {
        checker.read(chunk)
      } catch (error) {
        fail(error)
      }
    })
    const routes = [
      unary(KV.range, async ({ limit }) => ({ kvs: [{ value: Buffer.alloc(limit) }] })),
      streaming(Watch.watch, (stream, { signal }) => {
        handlers++
        signal.addEventListener('abort', () => handlers--)
        stream.receive({
          message: () => stream.send({ watchId: 1 }),
          end: () => stream.end(),
          close: () => {},
        })
      }),
    ]
    new Connection(socket as unknown as Socket, {
      routes: new Map(routes.map((route) => [route.method.path, route])),
      requestBytesMax: REQUEST_BYTES_MAX,
      log: { ...silentLog, error: (_message, fields) => fail(fields?.['error']) },
      scheduler: new PromptScheduler(),
    })
    for (const piece of pieces) {
      if (!socket.destroyed) socket.push(piece)
      await nextTurn()
    }
    await nextTurn()
    socket.destroy()
    await nextTurn()
    if (failure !== undefined) throw failure
    if (handlers !== 0) throw new Error(`${handlers} handlers are left`)
  },
})

function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

/** Returns the frames up to the first one that is not valid. */
function splitFrames(bytes: Buffer): Buffer[] {
  const frames: Buffer[] = []
  const reader = new FrameReader((chunk, at, end) =>
    frames.push(Buffer.from(chunk.subarray(at, end))),
  )
  try {
    reader.read(bytes)
  } catch (error) {
    if (!(error instanceof ConnectionError)) throw error
  }
  return frames
}

/** Creates a valid conversation: calls, streams, window changes and resets. */
function drawConversation(random: SeededRandom): Buffer {
  const parts = [frame(FrameType.SETTINGS, 0, 0, drawSettings(random))]
  const open: number[] = []
  let next = 1
  for (let left = random.between(1, 20); left > 0; left--) {
    const kind = random.weighted({ call: 5, stream: 3, message: 4, window: 4, reset: 1, other: 2 })
    const stream = open.length > 0 ? random.pick(open) : next
    if (kind === 'call') {
      const limit = random.pick(RESPONSE_BYTES)
      const message = grpcMessage(encodeBytes(RangeRequest, { limit }))
      const cut = random.between(0, message.length)
      parts.push(headers(next, KV.range.path))
      parts.push(frame(FrameType.DATA, 0, next, message.subarray(0, cut)))
      parts.push(frame(FrameType.DATA, END_STREAM, next, message.subarray(cut)))
      open.push(next)
      next += 2
    } else if (kind === 'stream') {
      parts.push(headers(next, Watch.watch.path))
      open.push(next)
      next += 2
    } else if (kind === 'message' && open.length > 0)
      parts.push(
        frame(
          FrameType.DATA,
          random.pick([0, 0, END_STREAM]),
          stream,
          grpcMessage(Buffer.alloc(0)),
        ),
      )
    else if (kind === 'window') {
      const target = random.pick([0, open.length > 0 ? stream : 0])
      parts.push(
        frame(FrameType.WINDOW_UPDATE, 0, target, uint32(random.pick([1, 300, 70_000, 2 ** 30]))),
      )
    } else if (kind === 'reset' && open.length > 0)
      parts.push(frame(FrameType.RST_STREAM, 0, stream, uint32(8)))
    else
      parts.push(
        random.chance(0.5)
          ? frame(FrameType.PING, 0, 0, Buffer.alloc(8))
          : frame(FrameType.SETTINGS, 0, 0, drawSettings(random)),
      )
  }
  return Buffer.concat(parts)
}

function headers(stream: number, path: string): Buffer {
  return frame(FrameType.HEADERS, END_HEADERS, stream, encodeRequestHeaders('h:1', path))
}

/** Changes the size of the header table, the window or the frames. */
function drawSettings(random: SeededRandom): Buffer {
  const settings: readonly (readonly [number, readonly number[]])[] = [
    [1, [0, 100, 4096, 65_536]],
    [4, [0, 1, 1000, 65_535, 2 ** 31 - 1]],
    [5, [16_384, 100_000]],
  ]
  const rows = settings
    .filter(() => random.chance(0.3))
    .map(([setting, values]) => {
      const row = Buffer.alloc(6)
      row.writeUInt16BE(setting, 0)
      row.writeUInt32BE(random.pick(values), 2)
      return row
    })
  return Buffer.concat(rows)
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(value)
  return bytes
}
