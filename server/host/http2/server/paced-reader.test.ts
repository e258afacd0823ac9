/** One connection cannot occupy the event loop, or fill the memory with responses. */

import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { unary } from '../../../../client/host/calls/service.js'
import { silentLog } from '../../../../client/host/log.js'
import { KV } from '../../../../client/wire/methods.js'
import { frame } from '../../../../test/support/bytes/http2-bytes.js'
import { settings } from '../client/raw-server.test.fixture.js'
import { FlushScheduler } from '../frames/flush-scheduler.js'
import { encodeUint32, FrameType } from '../frames/frames.js'
import { Connection } from './connection.js'
import { request } from './raw-client.test.fixture.js'

const EMPTY = Buffer.alloc(0)
const OPEN_WINDOW = frame(FrameType.WINDOW_UPDATE, 0, 0, encodeUint32(2 ** 30))

beforeEach(() => {
  jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate', 'queueMicrotask'] })
})
afterEach(() => {
  jest.useRealTimers()
})

/** Serves a connection in memory, on which all frames arrive at once. */
function serve(frames: readonly Buffer[], responseBytes = 0) {
  const socket = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() })
  const handler = jest.fn(() => ({ kvs: [{ value: Buffer.alloc(responseBytes) }] }))
  new Connection(socket as Socket, {
    routes: new Map([[KV.range.path, unary(KV.range, handler)]]),
    requestBytesMax: 16,
    log: silentLog,
    scheduler: new FlushScheduler(),
  })
  socket.push(Buffer.concat([settings(), ...frames]))
  return { socket, countCalls: () => handler.mock.calls.length }
}

const requests = (count: number, path = KV.range.path, message = EMPTY) =>
  Array.from({ length: count }, (_, i) => request(2 * i + 1, path, message))

async function runTurns(count: number, msPerTurn = 0): Promise<void> {
  for (let i = 0; i < count; i++) {
    await new Promise((resolve) => setImmediate(resolve))
    jest.advanceTimersByTime(msPerTurn)
  }
}

test('spreads many requests over several turns, without waiting for a timer', async () => {
  const { socket, countCalls } = serve(requests(2_000))
  socket.push(null)
  await runTurns(1)
  expect(countCalls()).toBeLessThan(500)
  await runTurns(100)
  expect(countCalls()).toBe(2_000)
})

test.each([
  ['unknown frames', Array<Buffer>(2_000).fill(frame(99, 0, 0, EMPTY))],
  ['calls without a request', requests(1_500).map((bytes) => bytes.subarray(0, -14))],
  ['calls of unknown methods', requests(200, '/a/b')],
  ['messages that are too large', requests(200, KV.range.path, Buffer.alloc(17))],
])('slows down a client that sends many %s, and still serves it', async (_what, frames) => {
  const { countCalls } = serve([...frames, request(9_999, KV.range.path, EMPTY)])
  await runTurns(100)
  expect(countCalls()).toBe(0)
  await runTurns(100, 10)
  expect(countCalls()).toBe(1)
})

test('reads no more requests until the client reads its large responses', async () => {
  const { socket, countCalls } = serve([OPEN_WINDOW, ...requests(1_000)], 32 * 1024)
  socket.cork()
  await runTurns(1_000, 10)
  expect(countCalls()).toBeLessThan(400)
  socket.uncork()
  await runTurns(1_000, 10)
  expect(countCalls()).toBe(1_000)
})

test('reads the window update that large responses wait for', async () => {
  const last = request(9_999, KV.range.path, EMPTY)
  const { countCalls } = serve([...requests(500), OPEN_WINDOW, last], 32 * 1024)
  await runTurns(10)
  // The slices stay small while responses wait.
  expect(countCalls()).toBeLessThan(100)
  // Calls that the backlog has delayed start from a timer.
  await runTurns(500, 1)
  expect(countCalls()).toBe(501)
})

test('no timer keeps a failed connection in memory after it has closed', async () => {
  const { socket } = serve([frame(FrameType.DATA, 0, 0, EMPTY)])
  await runTurns(2)
  expect(jest.getTimerCount()).toBeGreaterThan(0)
  socket.destroy()
  await runTurns(2)
  expect(jest.getTimerCount()).toBe(0)
})
