/** A client that requests more than it reads: its calls wait, and the server's memory stays flat. */

import { expect, jest, test } from '@jest/globals'
import { type ServiceTable, streaming, unary } from '../../../../client/host/calls/service.js'
import { encodeBytes } from '../../../../client/wire/codec.js'
import { EncodedMessage } from '../../../../client/wire/encoded-message.js'
import { RangeRequest, type RangeResponse } from '../../../../client/wire/generated/rpc.js'
import { KV, Lease } from '../../../../client/wire/methods.js'
import { frame } from '../../../../test/support/bytes/http2-bytes.js'
import { cleanups } from '../../../../test/support/cleanups.js'
import { settings } from '../client/raw-server.test.fixture.js'
import { ErrorCode, encodeUint32, Flag, FrameType, Setting } from '../frames/frames.js'
import { Http2Listener } from './listener.js'
import { OPENING, RawClient, request } from './raw-client.test.fixture.js'

const KiB = 1024
const MiB = 1024 * KiB
const EMPTY = Buffer.alloc(0)
/** Number of responses of 256 KiB that fill the backlog. */
const FULL = 16
/** The `limit` of a call whose handler never returns. */
const ENDLESS = 1_000_000

/** Starts a server whose range responses have one size. It records the `limit` of each request. */
async function listen(responseBytes = 256 * KiB) {
  const started: number[] = []
  const response = EncodedMessage.of<RangeResponse>([Buffer.alloc(responseBytes)])
  const services: ServiceTable = [
    unary(KV.range, ({ limit }) => {
      started.push(limit)
      return limit === ENDLESS ? new Promise<never>(() => {}) : response
    }),
    streaming(Lease.leaseKeepAlive, (stream) => stream.send({ TTL: 1 })),
  ]
  const server = await new Http2Listener().listen(
    { url: 'http://127.0.0.1:0', requestBytesMax: MiB },
    services,
  )
  cleanups.push(() => server.close(0))
  const connect = () => {
    const client = new ClosedWindowClient(server.url)
    cleanups.push(() => client.socket.destroy())
    return client
  }
  return { started, connect }
}

/** A client that accepts no response bytes until `openWindows` is called. */
class ClosedWindowClient extends RawClient {
  lastStream = -1
  #calls = 0

  constructor(url: string) {
    super(url)
    this.send(OPENING, settings([Setting.INITIAL_WINDOW_SIZE, 0]))
  }

  call(path: string, message: Uint8Array): number {
    this.lastStream += 2
    const bytes = request(this.lastStream, path, message)
    // The request's headers, and then its message in frames that are small enough.
    const data = bytes.subarray(-message.length - 5)
    this.send(bytes.subarray(0, -data.length - 9))
    for (let at = 0; at < data.length; at += 16 * KiB) {
      const flags = at + 16 * KiB >= data.length ? Flag.END_STREAM : 0
      this.send(frame(FrameType.DATA, flags, this.lastStream, data.subarray(at, at + 16 * KiB)))
    }
    return this.lastStream
  }

  /** Sends range requests, numbered in `limit` from 0. */
  range(count: number, key: Uint8Array = EMPTY): void {
    for (let i = 0; i < count; i++)
      this.call(KV.range.path, encodeBytes(RangeRequest, { key, limit: this.#calls++ }))
  }

  /** Resolves when the server has read everything so far. Streaming calls are never delayed. */
  async sync(): Promise<void> {
    const id = this.call(Lease.leaseKeepAlive.path, EMPTY)
    await this.receive(({ stream, type }) => stream === id && type === FrameType.HEADERS)
  }

  openWindows(): void {
    this.send(
      settings([Setting.INITIAL_WINDOW_SIZE, 2 ** 30]),
      frame(FrameType.WINDOW_UPDATE, 0, 0, encodeUint32(2 ** 30)),
    )
  }

  reset(stream: number): void {
    this.send(frame(FrameType.RST_STREAM, 0, stream, encodeUint32(ErrorCode.CANCEL)))
  }
}

const upTo = (count: number) => Array.from({ length: count }, (_, i) => i)

test('delays calls until the client reads, and then answers all of them in order', async () => {
  const { started, connect } = await listen()
  const client = connect()
  client.range(100)
  await client.sync()
  expect(started).toEqual(upTo(FULL))
  client.openWindows()
  for (const i of upTo(100)) expect((await client.response(2 * i + 1)).length).toBe(256 * KiB + 5)
  expect(started).toEqual(upTo(100))
})

test('serves other connections meanwhile', async () => {
  const { connect } = await listen()
  const [stalled, reader] = [connect(), connect()]
  stalled.range(100)
  await stalled.sync()
  reader.openWindows()
  reader.range(1)
  expect((await reader.response(1)).length).toBe(256 * KiB + 5)
})

test('does not delay calls behind a few large responses, or behind many small ones', async () => {
  for (const [responseBytes, count] of [
    [8 * MiB, FULL],
    [KiB, 1_000],
  ] as const) {
    const { started, connect } = await listen(responseBytes)
    const client = connect()
    client.range(count)
    await client.sync()
    expect(started).toHaveLength(count)
  }
})

test('never starts a delayed call that was reset, and forgets the responses of reset calls', async () => {
  const { started, connect } = await listen()
  const client = connect()
  client.range(FULL + 2)
  for (const i of upTo(FULL + 1).reverse()) client.reset(2 * i + 1)
  await client.receive(({ stream }) => stream === client.lastStream)
  expect(started).toEqual([...upTo(FULL), FULL + 1])
})

test('starts delayed calls although earlier ones do not return, as calls for a lock do', async () => {
  const { connect } = await listen()
  const client = connect()
  client.range(FULL)
  for (let i = 0; i < 500; i++)
    client.call(KV.range.path, encodeBytes(RangeRequest, { limit: ENDLESS }))
  client.range(1)
  client.openWindows()
  expect((await client.response(client.lastStream)).length).toBe(256 * KiB + 5)
})

test('starts the oldest calls if the delayed requests are large', async () => {
  const { started, connect } = await listen()
  const client = connect()
  client.range(FULL)
  // 16 MiB hold 32 of these requests.
  client.range(40, Buffer.alloc(511 * KiB))
  await client.sync()
  expect(started).toEqual(upTo(FULL + 8))
})

test('delays calls behind very large responses, and refuses only those that cannot wait', async () => {
  const { started, connect } = await listen(100 * MiB)
  const client = connect()
  client.range(4)
  client.range(33, Buffer.alloc(511 * KiB))
  const { stream, payload } = await client.receive(
    ({ type, flags }) => type === FrameType.HEADERS && (flags & Flag.END_STREAM) !== 0,
  )
  expect(stream).toBe(client.lastStream)
  expect(payload.toString()).toContain('too many unread responses')
  expect(started).toEqual(upTo(3))
  // New streams, such as those for keep-alives, are still served.
  await client.sync()
  client.reset(1)
  await client.receive(({ stream }) => stream === 7)
  expect(started).toEqual(upTo(4))
})

test('disconnects clients whose unread responses take too much memory together', async () => {
  jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate', 'queueMicrotask', 'performance'] })
  cleanups.push(() => jest.useRealTimers())
  const { connect } = await listen(50 * MiB)
  const clients = [3, 4, 3].map((responses) => {
    const client = connect()
    client.range(responses)
    return client
  })
  for (const client of clients) await client.sync()
  jest.advanceTimersByTime(3_000)
  await clients[1]!.closed
  await clients[0]!.sync()
  await clients[2]!.sync()
})
