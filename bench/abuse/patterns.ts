/** The misbehaving clients of the benchmark: at least one for each limit of the HTTP/2 server. */

import { encodeBytes } from '../../client/wire/codec.js'
import { RangeRequest } from '../../client/wire/generated/rpc.js'
import { KV } from '../../client/wire/methods.js'
import { settings } from '../../server/host/http2/client/raw-server.test.fixture.js'
import {
  ErrorCode,
  encodeUint32,
  Flag,
  FRAME_BYTES_MAX,
  FrameType,
  Setting,
} from '../../server/host/http2/frames/frames.js'
import { OPENING, request } from '../../server/host/http2/server/raw-client.test.fixture.js'
import { encodeRequestHeaders, frame } from '../../test/support/bytes/http2-bytes.js'

/** The behaviour of a client. It reconnects whenever the server closes a connection. */
export interface Pattern {
  /** Number of simultaneous connections. Default: 1. */
  readonly connections?: number
  /** First bytes of a connection. Default: the preface and SETTINGS. */
  readonly opening?: Buffer
  /** Bytes that are sent repeatedly, or a function that creates them for each new stream. */
  readonly repeated?: Buffer | ((stream: number) => Buffer)
  /** Whether the client leaves all responses in the socket. Default: false. */
  readonly neverReads?: boolean
}

/** The key that patterns read to get large responses. The benchmark stores it first. */
export const LARGE_ENTRY = { key: Buffer.from('large'), value: Buffer.alloc(64 * 1024) }

const EMPTY = Buffer.alloc(0)
const FULL_PAYLOAD = Buffer.alloc(FRAME_BYTES_MAX)
const HEADERS = encodeRequestHeaders('h:1', KV.range.path)
/** Each of these bytes repeats the newest field of the HPACK table. */
const REPEATED_FIELDS = Buffer.concat([HEADERS, Buffer.alloc(16_000, 0xbe)])
/** Sets the size of the HPACK table to 8 KiB. */
const LARGE_TABLE = Buffer.from([0x3f, 0xe1, 0x3f])
const SMALL_RANGE = encodeBytes(RangeRequest, { key: Buffer.from('missing') })
const LARGE_RANGE = encodeBytes(RangeRequest, { key: LARGE_ENTRY.key })

const join = (...parts: Buffer[]) => Buffer.concat(parts)
const open = (stream: number) => frame(FrameType.HEADERS, Flag.END_HEADERS, stream, HEADERS)
const range = (stream: number) => request(stream, KV.range.path, SMALL_RANGE)
const largeRange = (stream: number) => request(stream, KV.range.path, LARGE_RANGE)
const data = (stream: number, payload: Buffer) => frame(FrameType.DATA, 0, stream, payload)
const windowUpdate = (stream: number, bytes: number) =>
  frame(FrameType.WINDOW_UPDATE, 0, stream, encodeUint32(bytes))
const startMessage = (stream: number, bytes: number) =>
  join(open(stream), data(stream, join(Buffer.alloc(1), encodeUint32(bytes))))

/** The patterns by name. `none` sends nothing, and so shows the noise of the measurement. */
export const PATTERNS: Readonly<Record<string, Pattern>> = {
  none: { connections: 0 },
  'open-calls': { repeated: open },
  'client-resets': {
    repeated: (stream) =>
      join(range(stream), frame(FrameType.RST_STREAM, 0, stream, encodeUint32(ErrorCode.CANCEL))),
  },
  'server-resets': { repeated: (stream) => join(range(stream), windowUpdate(stream, 0)) },
  ping: { repeated: frame(FrameType.PING, 0, 0, Buffer.alloc(8)) },
  'ping-ack': { repeated: frame(FrameType.PING, Flag.ACK, 0, Buffer.alloc(8)) },
  priority: { repeated: frame(FrameType.PRIORITY, 0, 1, Buffer.alloc(5)) },
  'window-update': { repeated: windowUpdate(0, 1) },
  'unknown-frames': { repeated: frame(0xff, 0, 0, EMPTY) },
  settings: { repeated: settings([Setting.INITIAL_WINDOW_SIZE, 65_535]) },
  'empty-data': { opening: join(OPENING, open(1)), repeated: data(1, EMPTY) },
  continuation: {
    opening: join(OPENING, frame(FrameType.HEADERS, 0, 1, HEADERS)),
    repeated: frame(FrameType.CONTINUATION, 0, 1, EMPTY),
  },
  'large-headers': {
    repeated: (stream) =>
      frame(FrameType.HEADERS, Flag.END_HEADERS | Flag.END_STREAM, stream, REPEATED_FIELDS),
  },
  'hpack-table': {
    opening: join(OPENING, frame(FrameType.HEADERS, Flag.END_HEADERS, 1, LARGE_TABLE)),
  },
  'large-frame': { opening: join(OPENING, open(1), data(1, Buffer.alloc(FRAME_BYTES_MAX + 1))) },
  'large-message': { repeated: (stream) => startMessage(stream, 2 ** 30) },
  'incomplete-messages': {
    repeated: (stream) =>
      join(startMessage(stream, 2 ** 20), ...Array(31).fill(data(stream, FULL_PAYLOAD))),
  },
  'unread-responses': {
    opening: join(
      OPENING,
      settings([Setting.INITIAL_WINDOW_SIZE, 2 ** 30]),
      windowUpdate(0, 2 ** 30),
    ),
    repeated: largeRange,
    neverReads: true,
  },
  'closed-window': { repeated: largeRange },
  silence: { connections: 1_000, opening: EMPTY },
  connections: { connections: 10_100, opening: join(OPENING, range(1)) },
}
