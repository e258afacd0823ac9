/** The limits that protect a member's memory from its clients. */

import { expect, jest, test } from '@jest/globals'
import { type ServiceTable, streaming, unary } from '../../../../client/host/calls/service.js'
import { encodeBytes } from '../../../../client/wire/codec.js'
import { PutRequest } from '../../../../client/wire/generated/rpc.js'
import { KV, Watch } from '../../../../client/wire/methods.js'
import { Status } from '../../../../client/wire/status.js'
import { FrameType, frame, grpcMessage } from '../../../../test/support/bytes/http2-bytes.js'
import { cleanups } from '../../../../test/support/cleanups.js'
import type { ListenOptions } from '../../network/listener.js'
import { ErrorCode } from '../frames/frames.js'
import { decodeSettings } from '../frames/settings.js'
import { Http2Listener } from './listener.js'
import { OPENING, RawClient, type ReceivedFrame, request } from './raw-client.test.fixture.js'

const MiB = 2 ** 20
const EMPTY = Buffer.alloc(0)

async function listen(services: ServiceTable, options: Partial<ListenOptions> = {}) {
  const server = await new Http2Listener().listen(
    { url: 'http://127.0.0.1:0', requestBytesMax: MiB, ...options },
    services,
  )
  cleanups.push(() => server.close(0))
  const connect = (): RawClient => {
    const client = new RawClient(server.url)
    cleanups.push(() => client.socket.destroy())
    client.send(OPENING)
    return client
  }
  return { connect }
}

const uint32 = (value: number) => {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(value)
  return bytes
}
/** A request without its DATA frame. */
const openStream = (stream: number, path: string) => request(stream, path, EMPTY).subarray(0, -14)
const echo = unary(KV.put, ({ value }) => ({ header: { revision: value.length } }))

/** Resolves with the `grpc-status` of a failed call. */
async function statusOf(client: RawClient, stream: number): Promise<number> {
  const { payload } = await client.receive(
    (one) => one.stream === stream && one.type === FrameType.HEADERS && (one.flags & 1) === 1,
  )
  return Number(/grpc-status.(\d+)/s.exec(payload.toString('latin1'))?.[1] ?? 0)
}

test('refuses the newest call if a connection has too many incomplete messages', async () => {
  const { connect } = await listen([echo])
  const client = connect()
  const data = Buffer.concat([Buffer.from([0]), uint32(MiB), Buffer.alloc(MiB / 2)])
  const last = 2 * 135 + 1
  for (let stream = 1; stream <= last; stream += 2) {
    client.send(openStream(stream, KV.put.path))
    for (let at = 0; at < data.length; at += 16_384)
      client.send(frame(FrameType.DATA, 0, stream, data.subarray(at, at + 16_384)))
  }
  expect(await statusOf(client, last)).toBe(Status.RESOURCE_EXHAUSTED)
  // Earlier calls are still served.
  const rest = Buffer.alloc(16_384)
  const missing = MiB - MiB / 2
  for (let at = 0; at < missing; at += rest.length)
    client.send(frame(FrameType.DATA, at + rest.length === missing ? 1 : 0, 1, rest))
  // The message consists of zeros, which is not a valid request.
  expect(await statusOf(client, 1)).toBe(Status.INTERNAL)
})

test('does not count the messages of failed calls as incomplete', async () => {
  const { connect } = await listen([echo])
  const client = connect()
  // Zeros are not a valid request, so each call fails with its last frame.
  const data = grpcMessage(Buffer.alloc(MiB / 2))
  for (let stream = 1; stream < 2 * 140; stream += 2) {
    client.send(openStream(stream, KV.put.path))
    for (let at = 0; at < data.length; at += 16_384)
      client.send(frame(FrameType.DATA, 0, stream, data.subarray(at, at + 16_384)))
    expect(await statusOf(client, stream)).toBe(Status.INTERNAL)
  }
})

test('applies flow control to empty messages that the handler does not read', async () => {
  const { connect } = await listen([echo, streaming(Watch.watch, () => {})])
  const client = connect()
  const emptyMessages = frame(FrameType.DATA, 0, 1, Buffer.alloc(5 * 3_000))
  client.send(openStream(1, Watch.watch.path), ...Array<Buffer>(36).fill(emptyMessages))
  client.send(request(3, KV.put.path, EMPTY))
  await client.response(3)
  expect(client.frames.filter(isUpdate)).toEqual([])
})

const isUpdate = ({ type, stream }: ReceivedFrame) =>
  type === FrameType.WINDOW_UPDATE && stream === 1

test('accepts a message of the maximum size even if it is larger than all other limits', async () => {
  const { connect } = await listen([echo], { requestBytesMax: 80 * MiB })
  const client = connect()
  const value = Buffer.alloc(70 * MiB)
  const message = grpcMessage(encodeBytes(PutRequest, { value }))
  client.send(openStream(1, KV.put.path))
  // The server gives new credit for the stream while the message arrives.
  let credit = MiB
  for (let at = 0; at < message.length; at += 16_384) {
    const part = message.subarray(at, at + 16_384)
    while (credit < part.length) {
      const update = await client.receive(isUpdate)
      credit += update.payload.readUInt32BE(0)
      client.frames.splice(client.frames.indexOf(update), 1)
    }
    credit -= part.length
    client.send(frame(FrameType.DATA, at + part.length === message.length ? 1 : 0, 1, part))
  }
  await client.response(1)
  expect(await statusOf(client, 1)).toBe(0)
})

test('disconnects a client that does not read its responses', async () => {
  jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate', 'queueMicrotask', 'performance'] })
  cleanups.push(() => jest.useRealTimers())
  let reads = 0
  const value = Buffer.alloc(8 * MiB)
  const range = unary(KV.range, () => {
    reads++
    return { kvs: [{ value }] }
  })
  const { connect } = await listen([range, echo])
  const [reader, stalled] = [connect(), connect()]
  const window = uint32(2 ** 30)
  for (const client of [reader, stalled]) {
    client.send(
      frame(FrameType.SETTINGS, 0, 0, Buffer.concat([Buffer.from([0, 4]), window])),
      frame(FrameType.WINDOW_UPDATE, 0, 0, window),
    )
  }
  await stalled.receive(({ type, flags }) => type === FrameType.SETTINGS && flags === 1)
  stalled.socket.pause()
  for (let i = 0; i < 4; i++) stalled.send(request(2 * i + 1, KV.range.path, EMPTY))
  for (let i = 0; i < 5; i++) {
    // The first client reads all its responses, and stays connected.
    reader.send(request(2 * i + 1, KV.range.path, EMPTY))
    expect((await reader.response(2 * i + 1)).length).toBeGreaterThan(8 * MiB)
    jest.advanceTimersByTime(20_000)
  }
  // The server may have stopped reading after the first request of the stalled client.
  expect(reads).toBeGreaterThan(5)
  stalled.socket.resume()
  await stalled.closed
  reader.send(request(99, KV.put.path, EMPTY))
  expect(await statusOf(reader, 99)).toBe(0)
})

test('refuses connections above the maximum number', async () => {
  const { connect } = await listen([echo], { connectionsMax: 2 })
  const clients = [connect(), connect()]
  for (const client of clients) {
    client.send(request(1, KV.put.path, EMPTY))
    await client.response(1)
  }
  const refused = connect()
  refused.send(request(1, KV.put.path, EMPTY))
  expect(await statusOf(refused, 1)).toBe(Status.UNAVAILABLE)
  await refused.closed
  clients[0]!.socket.destroy()
  await clients[0]!.closed
  const later = connect()
  later.send(request(1, KV.put.path, EMPTY))
  expect(await statusOf(later, 1)).toBe(0)
})

test('counts handlers that still run after their calls were reset', async () => {
  const endless = unary(KV.range, () => new Promise<never>(() => {}))
  const { connect } = await listen([echo, endless])
  const client = connect()
  client.send(frame(FrameType.WINDOW_UPDATE, 0, 0, uint32(2 ** 30)))
  let stream = 1
  const next = () => {
    stream += 2
    return stream
  }
  const isRefused = ({ type, payload }: ReceivedFrame) =>
    type === FrameType.RST_STREAM && payload.readUInt32BE(0) === ErrorCode.REFUSED_STREAM
  const reset500 = () =>
    Array.from({ length: 500 }, () => {
      const id = next()
      const reset = frame(FrameType.RST_STREAM, 0, id, uint32(ErrorCode.CANCEL))
      return Buffer.concat([request(id, KV.range.path, EMPTY), reset])
    })
  for (let i = 0; i < 19; i++) {
    client.send(...reset500())
    // Successful calls keep the client from being disconnected because of its resets.
    client.send(...Array.from({ length: 1_300 }, () => request(next(), KV.put.path, EMPTY)))
    await client.response(stream)
    expect(client.frames.some(isRefused)).toBe(false)
    client.frames.length = 0
  }
  client.send(...reset500(), request(next(), KV.put.path, EMPTY))
  expect((await client.receive(isRefused)).stream).toBe(stream)
})

test.each([
  ['a second', 1_000],
  ['a moment', 100],
])('keeps a connection whose client cancels calls that have waited %s', async (_what, waitedMs) => {
  const waiting = unary(KV.range, () => new Promise<never>(() => {}))
  const client = (await listen([echo, waiting])).connect()
  const streams = Array.from({ length: 3_000 }, (_, i) => 2 * i + 1)
  client.send(...streams.map((id) => request(id, KV.range.path, EMPTY)))
  client.send(request(6_001, KV.put.path, EMPTY))
  await client.response(6_001)
  const now = performance.now.bind(performance)
  const clock = jest.spyOn(performance, 'now').mockImplementation(() => now() + waitedMs)
  cleanups.push(() => clock.mockRestore())
  client.send(...streams.map((id) => frame(FrameType.RST_STREAM, 0, id, uint32(ErrorCode.CANCEL))))
  client.send(request(6_003, KV.put.path, EMPTY))
  expect(await statusOf(client, 6_003)).toBe(0)
  expect(client.frames.filter(({ type }) => type === FrameType.GOAWAY)).toEqual([])
})

test('announces a lower limit of open calls, and refuses calls beyond it', async () => {
  const client = (await listen([echo], { limits: { maxConcurrentStreams: 2 } })).connect()
  const settings = await client.receive(({ type }) => type === FrameType.SETTINGS)
  expect(decodeSettings(settings.payload).streamsMax).toBe(2)
  for (const stream of [1, 3, 5]) client.send(openStream(stream, KV.put.path))
  const { stream, payload } = await client.receive(({ type }) => type === FrameType.RST_STREAM)
  expect([stream, payload.readUInt32BE()]).toEqual([5, ErrorCode.REFUSED_STREAM])
})

test('disconnects a client that does not answer a ping, unless pings are off', async () => {
  const connect = async (grpcKeepaliveIntervalMs: number) =>
    (
      await listen([echo], { limits: { grpcKeepaliveIntervalMs, grpcKeepaliveTimeoutMs: 10 } })
    ).connect()
  const [spared, pinged] = [await connect(0), await connect(10)]
  await pinged.closed
  spared.send(request(1, KV.put.path, EMPTY))
  expect(await statusOf(spared, 1)).toBe(0)
})
