/**
 * The listener over real sockets, and whether clients report correctly that a failed request was
 * never sent.
 */

import { connect, createServer, type Server, type Socket } from 'node:net'
import { describe, expect, test } from '@jest/globals'
import { unary } from '../../../../client/host/calls/service.js'
import { parseAddress } from '../../../../client/host/grpc/address.js'
import type { Channel, Transport } from '../../../../client/host/transport.js'
import { GrpcTransport } from '../../../../client/host/transport-grpc.js'
import { KV, Watch } from '../../../../client/wire/methods.js'
import { type RpcError, Status } from '../../../../client/wire/status.js'
import {
  encodeRequestHeaders,
  FrameType,
  frame,
  PREFACE,
} from '../../../../test/support/bytes/http2-bytes.js'
import { cleanups } from '../../../../test/support/cleanups.js'
import { Http2Transport } from '../client/transport.js'
import { Http2Listener } from './listener.js'

const TRANSPORTS = [
  ['the client', new GrpcTransport()],
  ['a member', new Http2Transport()],
] as const

function channelTo(address: string, transport: Transport = new GrpcTransport()): Channel {
  const channel = transport.connect(address)
  cleanups.push(() => channel.close())
  return channel
}

async function tcpServer(onSocket: (socket: Socket) => void): Promise<string> {
  const server: Server = createServer((socket) => {
    socket.on('error', () => {})
    onSocket(socket)
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  cleanups.push(() => server.close())
  const { port } = server.address() as { port: number }
  return `http://127.0.0.1:${port}`
}

async function put(channel: Channel, timeoutMs = 5_000): Promise<RpcError> {
  try {
    await channel.call(KV.put, { key: Buffer.from('a') }, { timeoutMs })
  } catch (error) {
    return error as RpcError
  }
  throw new Error('it succeeded')
}

describe.each(TRANSPORTS)('%s knows that a request was never sent if', (_who, transport) => {
  test('no server listens on the port', async () => {
    const address = await tcpServer(() => {})
    await cleanups.pop()?.()
    const channel = channelTo(address, transport)
    expect(await put(channel)).toMatchObject({ code: Status.UNAVAILABLE, neverSent: true })
    // While the client waits to reconnect, calls fail immediately with the same error.
    expect(await put(channel)).toMatchObject({ code: Status.UNAVAILABLE, neverSent: true })
  })

  test('the server accepts the connection and resets it', async () => {
    const address = await tcpServer((socket) => socket.resetAndDestroy())
    expect(await put(channelTo(address, transport))).toMatchObject({
      code: Status.UNAVAILABLE,
      neverSent: true,
    })
  })

  test('the server accepts the connection and is silent until the deadline', async () => {
    const sockets: Socket[] = []
    const address = await tcpServer((socket) => sockets.push(socket))
    const error = await put(channelTo(address, transport), 200)
    for (const socket of sockets) socket.destroy()
    expect(error).toMatchObject({ code: Status.DEADLINE_EXCEEDED, neverSent: true })
  })

  test('the server accepts the connection and is silent until the connect timeout', async () => {
    const sockets: Socket[] = []
    const address = await tcpServer((socket) => sockets.push(socket))
    const channel = transport.connect(address, { connectTimeoutMs: 100 })
    cleanups.push(() => channel.close())
    const error = await put(channel, 60_000)
    const stream = channel.stream(Watch.watch)
    const ended = await new Promise<RpcError | undefined>((resolve) => {
      stream.receive({ message: () => {}, close: resolve })
    })
    for (const socket of sockets) socket.destroy()
    expect(error).toMatchObject({ code: Status.UNAVAILABLE, neverSent: true })
    expect(ended).toMatchObject({ code: Status.UNAVAILABLE, neverSent: true })
  })

  test('the host name cannot be resolved', async () => {
    expect(await put(channelTo('http://nowhere.invalid:2379', transport))).toMatchObject({
      code: Status.UNAVAILABLE,
      neverSent: true,
    })
  })

  test('the socket file does not exist', async () => {
    expect(await put(channelTo('unix:///no/such/socket', transport))).toMatchObject({
      code: Status.UNAVAILABLE,
      neverSent: true,
    })
  })
})

describe.each(TRANSPORTS)('%s knows that a request may have been sent if', (_who, transport) => {
  /** Starts a server that never responds, behind a proxy whose connections the test can cut. */
  async function behindProxy(onRequest: () => void) {
    const listening = await new Http2Listener().listen(
      { url: 'http://127.0.0.1:0', requestBytesMax: 1_000_000 },
      [
        unary(KV.put, () => {
          onRequest()
          return new Promise<never>(() => {})
        }),
      ],
    )
    cleanups.push(() => listening.close(0))
    const { port } = new URL(listening.url)
    const sockets: Socket[] = []
    const address = await tcpServer((near) => {
      const far = connect(Number(port), '127.0.0.1')
      far.on('error', () => {})
      near.pipe(far).pipe(near)
      sockets.push(near, far)
    })
    return { address, cut: () => sockets.map((socket) => socket.resetAndDestroy()) }
  }

  test('the connection breaks after the server has received it', async () => {
    let received: () => void = () => {}
    const arrival = new Promise<void>((resolve) => {
      received = resolve
    })
    const { address, cut } = await behindProxy(() => received())
    const error = put(channelTo(address, transport))
    await arrival
    cut()
    expect(await error).toMatchObject({ code: Status.UNAVAILABLE, neverSent: false })
  })

  test('the server resets its stream, as it does with open calls when it shuts down', async () => {
    const RST_CANCEL = Buffer.from([0, 0, 0, 8])
    const address = await tcpServer((socket) => {
      socket.write(frame(FrameType.SETTINGS, 0, 0, Buffer.alloc(0)))
      socket.on('data', () => socket.write(frame(FrameType.RST_STREAM, 0, 1, RST_CANCEL)))
    })
    expect(await put(channelTo(address, transport))).toMatchObject({
      code: Status.UNAVAILABLE,
      neverSent: false,
    })
  })

  test('the deadline passes after the server has received it', async () => {
    const { address, cut } = await behindProxy(() => {})
    const error = await put(channelTo(address, transport), 300)
    cut()
    expect(error).toMatchObject({ code: Status.DEADLINE_EXCEEDED, neverSent: false })
  })
})

test.each(TRANSPORTS)(
  '%s reconnects once its server is back on the same port',
  async (_who, transport) => {
    const serve = (url: string) =>
      new Http2Listener().listen({ url, requestBytesMax: 1_000_000 }, [unary(KV.put, () => ({}))])
    const first = await serve('http://127.0.0.1:0')
    const channel = channelTo(first.url, transport)
    await channel.call(KV.put, {})
    await first.close(0)
    const second = await serve(first.url)
    cleanups.push(() => second.close(0))
    let failures = 0
    for (;;) {
      try {
        await channel.call(KV.put, {})
        break
      } catch (error) {
        expect(error).toMatchObject({ code: Status.UNAVAILABLE })
        expect(failures++).toBeLessThan(10_000)
        await new Promise((resolve) => setImmediate(resolve))
      }
    }
  },
)

test('listening on an address in use fails with EADDRINUSE', async () => {
  const listen = (url: string) => new Http2Listener().listen({ url, requestBytesMax: 1_000 }, [])
  const first = await listen('http://127.0.0.1:0')
  cleanups.push(() => first.close(0))
  await expect(listen(first.url)).rejects.toMatchObject({ code: 'EADDRINUSE' })
})

describe('other clients are still served if a client calls an unknown method and, in the same packet,', () => {
  const request = Buffer.concat([
    PREFACE,
    frame(FrameType.SETTINGS, 0, 0, Buffer.alloc(0)),
    frame(FrameType.HEADERS, 5, 1, encodeRequestHeaders('h:1', '/x')),
  ])

  test.each([
    ['resets the stream', frame(FrameType.RST_STREAM, 0, 1, Buffer.from([0, 0, 0, 8]))],
    ['sends invalid settings', frame(FrameType.SETTINGS, 0, 0, Buffer.from('0004ffffffff', 'hex'))],
  ])('%s', async (_how, end) => {
    const url = 'http://127.0.0.1:0'
    const services = [unary(KV.put, () => ({ header: { revision: 9 } }))]
    const listening = await new Http2Listener().listen({ url, requestBytesMax: 1_000 }, services)
    cleanups.push(() => listening.close(0))
    const socket = connect(Number(new URL(listening.url).port), '127.0.0.1')
    cleanups.push(() => socket.destroy())
    socket.on('error', () => {})
    await new Promise<void>((resolve) =>
      socket.write(Buffer.concat([request, end]), () => resolve()),
    )
    const response = await channelTo(listening.url).call(KV.put, {})
    expect(response.header?.revision).toBe(9)
  })
})

test('a listener that closes waits for open calls during the grace period', async () => {
  let respond: () => void = () => {}
  let arrived: () => void = () => {}
  const arrival = new Promise<void>((resolve) => {
    arrived = resolve
  })
  const listening = await new Http2Listener().listen(
    { url: 'http://127.0.0.1:0', requestBytesMax: 1_000 },
    [
      unary(KV.put, async () => {
        arrived()
        await new Promise<void>((resolve) => {
          respond = resolve
        })
        return { header: { revision: 9 } }
      }),
    ],
  )
  const call = channelTo(listening.url).call(KV.put, {})
  await arrival
  const closed = listening.close(10_000)
  respond()
  expect((await call).header?.revision).toBe(9)
  await closed
})

test.each([
  [
    'http://127.0.0.1:1',
    { target: 'dns:127.0.0.1:1', secure: false, name: '127.0.0.1:1', host: '127.0.0.1', port: 1 },
  ],
  [
    'https://a.example',
    {
      target: 'dns:a.example:2379',
      secure: true,
      name: 'a.example:2379',
      host: 'a.example',
      port: 2379,
    },
  ],
  ['[::1]:5', { target: 'dns:[::1]:5', secure: false, name: '[::1]:5', host: '::1', port: 5 }],
  [
    'http://[::1]/',
    { target: 'dns:[::1]:2379', secure: false, name: '[::1]:2379', host: '::1', port: 2379 },
  ],
  [
    'unix:///tmp/x',
    { target: 'unix:/tmp/x', secure: false, name: '/tmp/x', host: 'localhost', port: 0 },
  ],
  ['unix:x', { target: 'unix:x', secure: false, name: 'x', host: 'localhost', port: 0 }],
])('the address %s is parsed', (address, expected) => {
  expect(parseAddress(address)).toEqual(expected)
})

test.each(['', 'ftp://a', 'http://a/b', 'http://a b'])('the address %j is refused', (address) => {
  expect(() => parseAddress(address)).toThrow('not a valid address')
})
