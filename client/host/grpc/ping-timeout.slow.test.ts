/** Tests the time limit for pings on a real connection. */

import { once } from 'node:events'
import { createServer, type ServerHttp2Session } from 'node:http2'
import { type AddressInfo, createServer as createTcpServer } from 'node:net'
import { expect, test } from '@jest/globals'
import { blockEventLoop } from '../../../test/support/clock/block-event-loop.js'
import { KV } from '../../wire/methods.js'
import { Status } from '../../wire/status.js'
import { nodeLoop } from '../event-loop-node.js'
import { GrpcTransport } from '../transport-grpc.js'

test('a connection survives a block between a ping and its response', async () => {
  const stopDetecting = nodeLoop.onBlocked(() => {})
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const limits = { keepAliveIntervalMs: 100, keepAliveTimeoutMs: 1_000 }
  const channel = new GrpcTransport().connect(address, limits)
  try {
    const call = channel.call(KV.range, {}).catch(() => 'broken')
    const [session] = (await once(server, 'session')) as [ServerHttp2Session]
    await once(session, 'ping')
    blockEventLoop(2_500)
    expect(await Promise.race([call, once(session, 'ping').then(() => 'open')])).toBe('open')
  } finally {
    stopDetecting()
    channel.close()
    server.close()
  }
})

test('a connection whose pings get no response is closed', async () => {
  const emptySettings = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0])
  const server = createTcpServer((socket) =>
    socket
      .on('error', () => {})
      .resume()
      .write(emptySettings),
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const channel = new GrpcTransport().connect(address, {
    keepAliveIntervalMs: 50,
    keepAliveTimeoutMs: 200,
  })
  const error = await channel.call(KV.range, {}).catch((failure: unknown) => failure)
  channel.close()
  server.close()
  expect(error).toMatchObject({ code: Status.UNAVAILABLE })
})
