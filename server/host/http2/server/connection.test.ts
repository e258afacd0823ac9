/** HTTP/2 connections of well-behaved and abusive clients, over real sockets. */

import { gzipSync } from 'node:zlib'
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { streaming, unary } from '../../../../client/host/calls/service.js'
import { encodeBytes } from '../../../../client/wire/codec.js'
import { PutRequest, PutResponse } from '../../../../client/wire/generated/rpc.js'
import { KV, Watch } from '../../../../client/wire/methods.js'
import { FrameType, frame, grpcMessage } from '../../../../test/support/bytes/http2-bytes.js'
import type { ListeningServer } from '../../network/listener.js'
import { ErrorCode } from '../frames/frames.js'
import { Http2Listener } from './listener.js'
import { OPENING, RawClient, request } from './raw-client.test.fixture.js'

const REQUEST_BYTES_MAX = 100_000
const EMPTY = Buffer.alloc(0)

let server: ListeningServer
let client: RawClient
/** Keys that the server has received. */
let keys: string[]
/** Streams that are open on the server. */
let openStreams: number

beforeEach(async () => {
  keys = []
  openStreams = 0
  server = await new Http2Listener().listen(
    { url: 'http://127.0.0.1:0', requestBytesMax: REQUEST_BYTES_MAX },
    [
      unary(KV.put, ({ key }) => {
        keys.push(Buffer.from(key).toString())
        return { header: { revision: key.length } }
      }),
      unary(KV.range, () => ({ kvs: [{ value: Buffer.alloc(300_000, 7) }] })),
      streaming(Watch.watch, (stream, { signal }) => {
        openStreams++
        signal.addEventListener('abort', () => openStreams--)
        stream.receive({ message: () => {}, end: () => stream.end(), close: () => {} })
      }),
    ],
  )
  client = new RawClient(server.url)
  client.send(OPENING)
})
afterEach(async () => {
  client.socket.destroy()
  await server.close(0)
})

const put = (key: string) => encodeBytes(PutRequest, { key: Buffer.from(key) })
const revisionOf = (data: Buffer) => PutResponse.decode(data.subarray(5)).header?.revision
const literal = (name: string, value: string) =>
  Buffer.concat([
    Buffer.from([0, name.length]),
    Buffer.from(name),
    Buffer.from([value.length]),
    Buffer.from(value),
  ])
const uint32 = (value: number) => {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(value)
  return bytes
}
const goAwayCode = async () => {
  const { payload } = await client.receive(({ type }) => type === FrameType.GOAWAY)
  return payload.readUInt32BE(4)
}

test('responds to a request, no matter how its bytes are split into packets', async () => {
  const bytes = request(1, KV.put.path, put('some key'))
  for (let at = 0; at <= bytes.length; at += 7) {
    const other = new RawClient(server.url)
    other.send(OPENING)
    other.send(bytes.subarray(0, at))
    await new Promise((resolve) => setImmediate(resolve))
    other.send(bytes.subarray(at))
    expect(revisionOf(await other.response(1))).toBe(8)
    other.socket.destroy()
  }
})

test('assembles a message from several frames, and refuses one whose prefix announces too many bytes', async () => {
  const message = grpcMessage(put('k'.repeat(50_000)))
  const [head] = [request(1, KV.put.path, EMPTY).subarray(0, -14)]
  client.send(head!)
  for (let at = 0; at < message.length; at += 10_000)
    client.send(frame(FrameType.DATA, 0, 1, message.subarray(at, at + 10_000)))
  client.send(frame(FrameType.DATA, 1, 1, EMPTY))
  expect(revisionOf(await client.response(1))).toBe(50_000)

  const tooLarge = Buffer.concat([
    Buffer.from([0]),
    uint32(REQUEST_BYTES_MAX + 1),
    Buffer.from('x'),
  ])
  const next = request(3, KV.put.path, EMPTY).subarray(0, -14)
  client.send(next, frame(FrameType.DATA, 0, 3, tooLarge))
  await client.response(3)
  const trailers = client.frames.filter(
    ({ stream, type }) => stream === 3 && type === FrameType.HEADERS,
  )
  expect(trailers.at(-1)!.payload.toString('latin1')).toContain(
    'larger than max (100001 vs. 100000)',
  )
})

test('accepts compressed messages, but not decompression bombs', async () => {
  const send = (stream: number, message: Uint8Array) => {
    const compressed = grpcMessage(gzipSync(message))
    compressed[0] = 1
    const [headers] = [request(stream, KV.put.path, EMPTY, literal('grpc-encoding', 'gzip'))]
    client.send(headers!.subarray(0, -14), frame(FrameType.DATA, 1, stream, compressed))
  }
  send(1, put('abc'))
  expect(revisionOf(await client.response(1))).toBe(3)
  send(3, put('0'.repeat(2 * REQUEST_BYTES_MAX)))
  await client.response(3)
  expect(keys).toEqual(['abc'])
  const [trailers] = client.frames.filter(({ stream }) => stream === 3)
  expect(trailers!.payload.toString('latin1')).toContain('after decompression')
})

test('sends only as much of a large response as the flow-control windows allow', async () => {
  client.send(request(1, KV.range.path, EMPTY))
  const received = () =>
    client.frames
      .filter(({ type }) => type === FrameType.DATA)
      .reduce((sum, { payload }) => sum + payload.length, 0)
  await client.receive(() => received() === 65_535)
  // A larger connection window alone is not enough.
  client.send(frame(FrameType.WINDOW_UPDATE, 0, 0, uint32(10_000_000)))
  client.send(frame(FrameType.PING, 0, 0, Buffer.alloc(8)))
  await client.receive(({ type, flags }) => type === FrameType.PING && flags === 1)
  expect(received()).toBe(65_535)
  client.send(frame(FrameType.WINDOW_UPDATE, 0, 1, uint32(10_000_000)))
  expect((await client.response(1)).length).toBeGreaterThan(300_000)
})

describe('acknowledges', () => {
  const PING = Buffer.alloc(8, 1)
  const OTHER_PING = Buffer.alloc(8)
  const listAcknowledged = () =>
    client.frames.filter(({ type }) => type === FrameType.PING).map(({ payload }) => payload)

  afterEach(() => void jest.useRealTimers())

  test.each([
    ['a ping', 10, [OTHER_PING]],
    ['two pings', 10, [PING, OTHER_PING]],
  ])('%s after %i ms without other output', async (_, delayMs, payloads) => {
    await client.receive(({ type, flags }) => type === FrameType.SETTINGS && flags === 1)
    jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate', 'performance', 'hrtime'] })
    const pings = payloads.map((payload) => frame(FrameType.PING, 0, 0, payload))
    client.send(Buffer.concat(pings))
    while (jest.getTimerCount() === 0) await new Promise(setImmediate)
    jest.advanceTimersByTime(delayMs - 1)
    expect(jest.getTimerCount()).toBe(1)
    jest.advanceTimersByTime(1)
    await client.receive(() => listAcknowledged().length === payloads.length)
    expect(listAcknowledged()).toEqual(payloads)
  })
})

describe('responds with', () => {
  const lastHeaders = async (stream: number) => {
    await client.response(stream)
    return client.frames
      .filter((one) => one.stream === stream && one.type === FrameType.HEADERS)
      .at(-1)!
  }

  test('grpc-status 12 to a call to an unknown method', async () => {
    client.send(request(1, '/no/such', EMPTY))
    const { payload } = await lastHeaders(1)
    expect(payload.toString('latin1')).toMatch(
      /grpc-status.12.*unknown method such for service no/s,
    )
  })

  test('an HTTP error status to a request that is not a gRPC call', async () => {
    // :method GET, :scheme http, :path /
    client.send(frame(FrameType.HEADERS, 5, 1, Buffer.from([0x82, 0x86, 0x84])))
    expect((await lastHeaders(1)).payload.toString('latin1')).toContain('405')
  })

  test('a reset to a request whose content-length differs from its data', async () => {
    const headers = request(1, KV.put.path, put('a'), literal('content-length', '3'))
    client.send(headers)
    const { payload } = await client.receive(({ type }) => type === FrameType.RST_STREAM)
    expect(payload.readUInt32BE(0)).toBe(ErrorCode.PROTOCOL_ERROR)
  })
})

test("a reset by the client aborts the handler's signal", async () => {
  client.send(request(1, Watch.watch.path, EMPTY).subarray(0, -14))
  client.send(frame(FrameType.PING, 0, 0, Buffer.alloc(8)))
  await client.receive(({ type, flags }) => type === FrameType.PING && flags === 1)
  expect(openStreams).toBe(1)
  client.send(frame(FrameType.RST_STREAM, 0, 1, uint32(ErrorCode.CANCEL)))
  client.send(request(3, KV.put.path, put('a')))
  await client.response(3)
  expect(openStreams).toBe(0)
})

describe('closes a connection that sends', () => {
  const resets = Array.from({ length: 1_100 }, (_, i) => {
    const stream = 2 * i + 1
    return Buffer.concat([
      request(stream, Watch.watch.path, EMPTY).subarray(0, -14),
      frame(FrameType.RST_STREAM, 0, stream, uint32(ErrorCode.CANCEL)),
    ])
  })
  const many = (one: Buffer, count: number) => Buffer.concat(Array<Buffer>(count).fill(one))

  test.each([
    ['streams that it resets immediately', Buffer.concat(resets)],
    ['pings', many(frame(FrameType.PING, 0, 0, Buffer.alloc(8)), 10_100)],
    ['settings', many(frame(FrameType.SETTINGS, 0, 0, EMPTY), 1_100)],
    ['ping acknowledgements', many(frame(FrameType.PING, 1, 0, Buffer.alloc(8)), 10_100)],
    ['settings acknowledgements', many(frame(FrameType.SETTINGS, 1, 0, EMPTY), 10_100)],
    ['GOAWAY frames', many(frame(FrameType.GOAWAY, 0, 0, Buffer.alloc(8)), 10_100)],
    ['unknown frames', many(frame(99, 0, 0, EMPTY), 10_100)],
  ])('many %s', async (_what, bytes) => {
    client.send(bytes)
    expect(await goAwayCode()).toBe(ErrorCode.ENHANCE_YOUR_CALM)
    await client.closed
    // Other clients are still served.
    const other = new RawClient(server.url)
    other.send(OPENING, request(1, KV.put.path, put('a')))
    expect(revisionOf(await other.response(1))).toBe(1)
    other.socket.destroy()
  })

  test('an endless header block', async () => {
    client.send(frame(FrameType.HEADERS, 0, 1, Buffer.alloc(16_000)))
    for (let i = 0; i < 3; i++)
      client.send(frame(FrameType.CONTINUATION, 0, 1, Buffer.alloc(16_000)))
    expect(await goAwayCode()).toBe(ErrorCode.ENHANCE_YOUR_CALM)
  })

  test('data on stream 0', async () => {
    client.send(frame(FrameType.DATA, 0, 0, EMPTY))
    expect(await goAwayCode()).toBe(ErrorCode.PROTOCOL_ERROR)
  })
})

test('responds to HTTP/1 requests with an explanation', async () => {
  const response = await fetch(server.url)
  expect(response.status).toBe(501)
  expect(await response.text()).toContain('gRPC over HTTP/2')
})

test('serves requests that are in flight when the listener closes', async () => {
  client.send(request(1, KV.put.path, put('a')))
  await client.response(1)
  const closed = server.close(5_000)
  await client.receive(({ type }) => type === FrameType.GOAWAY)
  client.send(request(3, KV.put.path, put('abc')))
  expect(revisionOf(await client.response(3))).toBe(3)
  const ping = await client.receive(({ type, flags }) => type === FrameType.PING && flags === 0)
  client.send(frame(FrameType.PING, 1, 0, ping.payload))
  await client.closed
  await closed
  const last = client.frames.filter(({ type }) => type === FrameType.GOAWAY).at(-1)!
  expect(last.payload.readUInt32BE(0)).toBe(3)
})
