/** Tests timeouts above 2^31 ms, more than Node's timers and grpc-js can handle. */

import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { Http2Listener } from '../../../server/host/http2/server/listener.js'
import { KV } from '../../wire/methods.js'
import { unary } from '../calls/service.js'
import type { Channel } from '../transport.js'
import { GrpcTransport } from '../transport-grpc.js'

const DAY_MS = 86_400_000
let channel: Channel
let stop: () => Promise<void>

beforeAll(async () => {
  const respondLater = unary(KV.range, async () => {
    // Long enough for a timer that has overflowed to fire first.
    await new Promise((resolve) => setTimeout(resolve, 30))
    return { count: 1 }
  })
  const listening = await new Http2Listener().listen(
    { url: 'http://127.0.0.1:0', requestBytesMax: 1024 },
    [respondLater],
  )
  const limits = { keepAliveIntervalMs: 30 * DAY_MS, keepAliveTimeoutMs: 30 * DAY_MS }
  channel = new GrpcTransport().connect(listening.url, { ...limits, connectTimeoutMs: 30 * DAY_MS })
  stop = () => listening.close(0)
})
afterAll(async () => {
  channel.close()
  await stop()
})

test.each([24, 25, 30, 365, 100_000, Number.POSITIVE_INFINITY])(
  'a call with a timeout of %d days gets a response',
  async (days) => {
    const { count } = await channel.call(KV.range, {}, { timeoutMs: days * DAY_MS })
    expect(count).toBe(1)
  },
)

// Thirty days in seconds, and the longest timeout that the header can express, in hours.
test.each(['2592000S', '99999999H'])(
  'a call with the gRPC timeout %s gets a response',
  async (timeout) => {
    const metadata = { 'grpc-timeout': timeout }
    expect(await channel.call(KV.range, {}, { metadata })).toMatchObject({ count: 1 })
  },
)
