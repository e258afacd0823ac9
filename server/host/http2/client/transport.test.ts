/** The transport between members: how it handles what servers of all kinds may send. */

import { describe, expect, test } from '@jest/globals'
import { unary } from '../../../../client/host/calls/service.js'
import type { Channel, ChannelOptions } from '../../../../client/host/transport.js'
import { encodeBytes } from '../../../../client/wire/codec.js'
import { PutResponse } from '../../../../client/wire/generated/rpc.js'
import { KV, Watch } from '../../../../client/wire/methods.js'
import { type RpcError, Status } from '../../../../client/wire/status.js'
import { FrameType, frame } from '../../../../test/support/bytes/http2-bytes.js'
import { cleanups } from '../../../../test/support/cleanups.js'
import { ErrorCode, encodeUint32, Setting } from '../frames/frames.js'
import { Http2Listener } from '../server/listener.js'
import { headers, RawServer, response, settings } from './raw-server.test.fixture.js'
import { Http2Transport } from './transport.js'

function connect(url: string, options?: ChannelOptions): Channel {
  const channel = new Http2Transport().connect(url, options)
  cleanups.push(() => channel.close())
  return channel
}

async function listen(): Promise<RawServer> {
  const server = await RawServer.listen()
  cleanups.push(() => server.close())
  return server
}

const failure = (promise: Promise<unknown>) =>
  promise.then(
    () => {
      throw new Error('it succeeded')
    },
    (error) => error as RpcError,
  )

const revision = (value: number) => encodeBytes(PutResponse, { header: { revision: value } })
const goAway = (lastStream: number, code: number) =>
  frame(FrameType.GOAWAY, 0, 0, Buffer.concat([encodeUint32(lastStream), encodeUint32(code)]))

describe('when the server closes a connection gracefully', () => {
  test('calls that it did not process can be repeated, and the others get their responses', async () => {
    const server = await listen()
    const channel = connect(server.url)
    const first = channel.call(KV.put, {})
    const connection = await server.connection(0)
    connection.send(settings())
    await connection.receive(FrameType.DATA, 1)
    const second = channel.call(KV.put, {})
    await connection.receive(FrameType.DATA, 3)
    connection.send(goAway(1, ErrorCode.NO_ERROR))
    expect(await failure(second)).toMatchObject({ code: Status.UNAVAILABLE, neverSent: true })
    connection.send(response(1, revision(5)))
    expect((await first).header?.revision).toBe(5)
    await connection.closed
  })

  test('the next call opens another connection', async () => {
    const server = await listen()
    const channel = connect(server.url)
    const first = channel.call(KV.put, {})
    const old = await server.connection(0)
    old.send(settings())
    await old.receive(FrameType.DATA, 1)
    old.send(goAway(1, ErrorCode.NO_ERROR))
    await old.roundTrip()
    const second = channel.call(KV.put, {})
    const fresh = await server.connection(1)
    fresh.send(settings())
    await fresh.receive(FrameType.DATA, 1)
    fresh.send(response(1, revision(6)))
    old.send(response(1, revision(5)))
    expect((await second).header?.revision).toBe(6)
    expect((await first).header?.revision).toBe(5)
  })
})

test('a call that the server refuses was never processed', async () => {
  const server = await listen()
  const call = connect(server.url).call(KV.put, {})
  const connection = await server.connection(0)
  connection.send(settings())
  await connection.receive(FrameType.DATA, 1)
  connection.send(frame(FrameType.RST_STREAM, 0, 1, encodeUint32(ErrorCode.REFUSED_STREAM)))
  expect(await failure(call)).toMatchObject({ code: Status.UNAVAILABLE, neverSent: true })
})

test('a call waits while the server allows no more streams', async () => {
  const server = await listen()
  const channel = connect(server.url)
  const calls = [channel.call(KV.put, {}), channel.call(KV.put, {})]
  const connection = await server.connection(0)
  connection.send(settings([Setting.MAX_CONCURRENT_STREAMS, 1]))
  await connection.receive(FrameType.DATA, 1)
  await connection.roundTrip()
  expect(connection.frames.some(({ stream }) => stream === 3)).toBe(false)
  connection.send(response(1, revision(5)))
  await connection.receive(FrameType.DATA, 3)
  connection.send(response(3, revision(6)))
  expect((await Promise.all(calls)).map(({ header }) => header?.revision)).toEqual([5, 6])
})

test('a large request respects the windows and the frame size of the server', async () => {
  const server = await listen()
  const value = Buffer.alloc(100_000, 'x')
  const call = connect(server.url).call(KV.put, { value })
  const connection = await server.connection(0)
  connection.send(settings([Setting.INITIAL_WINDOW_SIZE, 30_000]))
  const dataFrames = () => connection.frames.filter(({ type }) => type === FrameType.DATA)
  const dataBytes = () => dataFrames().reduce((sum, { payload }) => sum + payload.length, 0)
  await connection.receive(FrameType.DATA, 1)
  await connection.roundTrip()
  expect(dataBytes()).toBe(30_000)
  connection.send(frame(FrameType.WINDOW_UPDATE, 0, 1, encodeUint32(200_000)))
  await connection.roundTrip()
  // The initial window of the connection is 65,535 bytes.
  expect(dataBytes()).toBe(65_535)
  connection.send(frame(FrameType.WINDOW_UPDATE, 0, 0, encodeUint32(200_000)))
  await connection.roundTrip()
  expect(dataBytes()).toBeGreaterThan(100_000)
  expect(Math.max(...dataFrames().map(({ payload }) => payload.length))).toBeLessThanOrEqual(16_384)
  expect(dataFrames().at(-1)!.flags).toBe(1)
  connection.send(response(1, revision(5)))
  expect((await call).header?.revision).toBe(5)
})

describe('a call fails with an explanation if the server', () => {
  const cases: Record<string, [sent: Buffer, code: Status, text: RegExp]> = {
    'responds with an HTTP error': [
      headers(1, { ':status': '503', 'content-type': 'text/html' }),
      Status.UNAVAILABLE,
      /HTTP status 503, content type text\/html/,
    ],
    'has no gRPC service at this path': [
      headers(1, { ':status': '404' }, true),
      Status.UNIMPLEMENTED,
      /HTTP status 404/,
    ],
    'sends no status': [
      Buffer.concat([
        headers(1, { ':status': '200', 'content-type': 'application/grpc' }),
        frame(FrameType.DATA, 1, 1, Buffer.alloc(0)),
      ]),
      Status.UNAVAILABLE,
      /without a gRPC status/,
    ],
    'ends the response within a message': [
      Buffer.concat([
        headers(1, { ':status': '200', 'content-type': 'application/grpc' }),
        frame(FrameType.DATA, 0, 1, Buffer.from([0, 0, 0, 0, 9, 1])),
        headers(1, { 'grpc-status': '0' }, true),
      ]),
      Status.INTERNAL,
      /within a message/,
    ],
    'sends no message': [
      headers(1, { ':status': '200', 'grpc-status': '0' }, true),
      Status.INTERNAL,
      /no response message/,
    ],
    'sends a message that cannot be decoded': [
      response(1, Buffer.from([0xff])),
      Status.INTERNAL,
      /could not decode/,
    ],
    'violates the protocol': [
      frame(FrameType.DATA, 0, 8, Buffer.alloc(1)),
      Status.UNAVAILABLE,
      /violated the HTTP\/2 protocol: a frame for a stream that is not open/,
    ],
    'closes the connection with an error code': [
      goAway(1, ErrorCode.ENHANCE_YOUR_CALM),
      Status.UNAVAILABLE,
      /code 11/,
    ],
  }
  test.each(Object.entries(cases))('%s', async (_what, [sent, code, text]) => {
    const server = await listen()
    const call = connect(server.url).call(KV.put, {})
    const connection = await server.connection(0)
    connection.send(settings())
    await connection.receive(FrameType.DATA, 1)
    connection.send(sent)
    if (sent[3] === FrameType.GOAWAY) {
      await connection.roundTrip()
      connection.destroy()
    }
    expect(await failure(call)).toMatchObject({
      code,
      details: expect.stringMatching(text),
      neverSent: false,
    })
  })

  test('speaks HTTP/1 only', async () => {
    const server = await listen()
    const call = connect(server.url).call(KV.put, {})
    const connection = await server.connection(0)
    connection.send(Buffer.from('HTTP/1.1 400 Bad Request\r\n\r\n'))
    expect(await failure(call)).toMatchObject({
      code: Status.UNAVAILABLE,
      details: expect.stringContaining('does not speak HTTP/2'),
      neverSent: true,
    })
  })
})

test('a response above the limit fails with RESOURCE_EXHAUSTED', async () => {
  const listening = await new Http2Listener().listen(
    { url: 'http://127.0.0.1:0', requestBytesMax: 1_000 },
    [unary(KV.put, () => ({ prevKv: { value: Buffer.alloc(2_000) } }))],
  )
  cleanups.push(() => listening.close(0))
  const channel = connect(listening.url, { receiveBytesMax: 1_000 })
  expect((await failure(channel.call(KV.put, {}))).code).toBe(Status.RESOURCE_EXHAUSTED)
})

describe('a server that no longer responds', () => {
  test('is pinged, and then its connection is closed', async () => {
    const server = await listen()
    const channel = connect(server.url, { keepAliveIntervalMs: 20, keepAliveTimeoutMs: 50 })
    const stream = channel.stream(Watch.watch)
    const closed = new Promise<RpcError | undefined>((resolve) => {
      stream.receive({ message: () => {}, close: resolve })
    })
    const connection = await server.connection(0)
    connection.send(settings())
    await connection.receive(FrameType.PING)
    expect(await closed).toMatchObject({
      code: Status.UNAVAILABLE,
      details: 'no response to a ping within 50 ms',
    })
    await connection.closed
  })

  test('stays connected if it responds to pings', async () => {
    const server = await listen()
    const channel = connect(server.url, { keepAliveIntervalMs: 10, keepAliveTimeoutMs: 60_000 })
    const call = channel.call(KV.put, {})
    const connection = await server.connection(0)
    connection.send(settings())
    for (let i = 0; i < 3; i++) {
      const { payload } = await connection.receive(FrameType.PING)
      connection.frames.length = 0
      connection.send(frame(FrameType.PING, 1, 0, payload))
    }
    connection.send(response(1, revision(5)))
    expect((await call).header?.revision).toBe(5)
  })
})

test('headers of a server with a small HPACK table remain valid', async () => {
  const server = await listen()
  const call = connect(server.url).call(KV.put, {})
  const connection = await server.connection(0)
  connection.send(settings([Setting.HEADER_TABLE_SIZE, 0]))
  const { payload } = await connection.receive(FrameType.HEADERS, 1)
  // A table size update to 0 must come first (RFC 7541, section 4.2).
  expect(payload[0]).toBe(0x20)
  connection.send(response(1, revision(5)))
  await call
})

test('metadata that does not fit into a frame is refused before it is sent', async () => {
  const server = await listen()
  const channel = connect(server.url)
  const call = channel.call(KV.put, {}, { metadata: { token: 'x'.repeat(20_000) } })
  ;(await server.connection(0)).send(settings())
  expect(await failure(call)).toMatchObject({ code: Status.RESOURCE_EXHAUSTED, neverSent: true })
})
