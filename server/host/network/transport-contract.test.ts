/**
 * The guarantees of `Transport`, tested with gRPC over plain and TLS sockets (the latter needs
 * openssl) and with the in-process transport.
 */

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { type ServiceTable, streaming, unary } from '../../../client/host/calls/service.js'
import type { MessageStream } from '../../../client/host/calls/stream.js'
import { nodeClock } from '../../../client/host/clock-node.js'
import type { Channel, Transport } from '../../../client/host/transport.js'
import { GrpcTransport } from '../../../client/host/transport-grpc.js'
import { InProcessTransport } from '../../../client/host/transport-inprocess.js'
import { encodeBytes } from '../../../client/wire/codec.js'
import { EncodedMessage } from '../../../client/wire/encoded-message.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import {
  PutResponse,
  type WatchRequest,
  type WatchResponse,
} from '../../../client/wire/generated/rpc.js'
import { KV, Maintenance, Peer, Watch } from '../../../client/wire/methods.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import { makeCertificates } from '../../../test/support/tools/certificates.js'
import { findTool } from '../../../test/support/tools/find-tool.js'
import { Http2Transport } from '../http2/client/transport.js'
import { Http2Listener } from '../http2/server/listener.js'

interface TestServer {
  readonly transport: Transport
  readonly address: string
  stop(): Promise<void>
}

const REQUEST_BYTES_MAX = 64 * 1024

async function startServer(transport: Transport, services: ServiceTable): Promise<TestServer> {
  const listening = await new Http2Listener().listen(
    { url: 'http://127.0.0.1:0', requestBytesMax: REQUEST_BYTES_MAX },
    services,
  )
  return {
    transport,
    address: listening.url,
    stop: () => listening.close(0),
  }
}

const openssl = findTool('openssl', 'OPENSSL_BIN')

async function startTlsServer(transport: Transport, services: ServiceTable): Promise<TestServer> {
  const certificates = makeCertificates(openssl!)
  const { ca, server } = certificates
  const listening = await new Http2Listener().listen(
    {
      url: 'https://127.0.0.1:0',
      requestBytesMax: REQUEST_BYTES_MAX,
      tls: { certificate: server },
    },
    services,
  )
  return {
    transport: { connect: (address) => transport.connect(address, { tls: { ca: ca.cert } }) },
    address: listening.url,
    async stop() {
      await listening.close(0)
      certificates.remove()
    },
  }
}

const withGrpcJs = (services: ServiceTable) => startServer(new GrpcTransport(), services)
const withHttp2 = (services: ServiceTable) => startServer(new Http2Transport(), services)
const WITH_TLS = [
  ['over gRPC with TLS', (services: ServiceTable) => startTlsServer(new GrpcTransport(), services)],
  [
    'over gRPC with TLS between members',
    (services: ServiceTable) => startTlsServer(new Http2Transport(), services),
  ],
] as const

async function inProcess(services: ServiceTable): Promise<TestServer> {
  const transport = new InProcessTransport({ clock: nodeClock, services: () => services })
  return { transport, address: 'here', stop: async () => {} }
}

/** Collects events that handlers report to the tests. */
class Seen {
  /** Number of handlers that are waiting for their call to be aborted. */
  hanging = 0
  readonly #marks = new Map<string, { promise: Promise<unknown>; resolve: (v: unknown) => void }>()
  readonly #mark = (name: string) => {
    let mark = this.#marks.get(name)
    if (mark === undefined) {
      let resolve: (value: unknown) => void = () => {}
      const promise = new Promise<unknown>((done) => {
        resolve = done
      })
      mark = { promise, resolve }
      this.#marks.set(name, mark)
    }
    return mark
  }
  mark(name: string, value?: unknown): void {
    this.#mark(name).resolve(value)
  }
  wait(name: string): Promise<unknown> {
    return this.#mark(name).promise
  }
}

const text = (bytes: Uint8Array) => Buffer.from(bytes).toString()
const bytes = (value: string) => Buffer.from(value)

function services(seen: Seen): ServiceTable {
  return [
    unary(KV.put, async (request, context) => {
      switch (text(request.key)) {
        case 'fail':
          throw etcdErrors.leaseNotFound.error()
        case 'bug':
          throw new TypeError('percent % and ünïcode')
        case 'hang':
          seen.mark(`hanging ${text(request.value)}`)
          seen.hanging++
          context.signal.addEventListener('abort', () => seen.hanging--)
          await new Promise((resolve) => context.signal.addEventListener('abort', resolve))
          seen.mark(`aborted ${text(request.value)}`)
          throw new Error('too late')
        case 'pieces': {
          const encoded = encodeBytes(PutResponse, {
            prevKv: { value: Buffer.alloc(100_000, 'x') },
          })
          const pieces = [0, 1, 2, 70_000].map((from, i, all) => encoded.subarray(from, all[i + 1]))
          return EncodedMessage.of<PutResponse>(pieces)
        }
        case 'metadata':
          return { prevKv: { value: bytes(context.metadata['token'] ?? '') } }
        default:
          return { header: { revision: 7 }, prevKv: { key: request.key, value: request.value } }
      }
    }),
    streaming(Watch.watch, (stream, context) => {
      const handler = watchHandlers[context.metadata['scenario'] ?? 'echo']!
      handler(stream, seen)
      const scenario = context.metadata['scenario']
      context.signal.addEventListener('abort', () => seen.mark(`${scenario} aborted`))
    }),
    streaming(KV.rangeStream, (stream) => {
      stream.receive({
        message: (request) => {
          for (let i = 0; i < request.limit; i++) stream.send({ rangeResponse: { count: i } })
          stream.end()
        },
        close: () => {},
      })
    }),
    streaming(Peer.exchange, (stream) => {
      let received = 0
      stream.receive({
        message: () => received++,
        end: () => {
          seen.mark('client stream', received)
          stream.send({})
          stream.end()
        },
        close: () => {},
      })
    }),
  ]
}

type ServerStream = MessageStream<WatchRequest, Parameters<typeof sendWatch>[1]>
function sendWatch(stream: ServerStream, response: { watchId?: number; cancelReason?: string }) {
  return stream.send(response)
}

const CHUNK = 'x'.repeat(16 * 1024)
const FLOOD_MESSAGES = 500

const watchHandlers: Record<string, (stream: ServerStream, seen: Seen) => void> = {
  echo(stream) {
    stream.receive({
      message: (request) => {
        stream.send({ watchId: request.cancelRequest?.watchId ?? 0 })
      },
      end: () => stream.end(),
      close: () => {},
    })
  },
  once(stream) {
    stream.receive({ message: () => stream.end(), close: () => {} })
  },
  hold(stream, seen) {
    stream.receive({
      message: () => stream.send({ watchId: 1 }),
      close: (error) => seen.mark('server closed', error),
    })
  },
  flood(stream, seen) {
    let sent = 0
    const fill = () => {
      while (sent < FLOOD_MESSAGES) {
        sent++
        if (!sendWatch(stream, { watchId: sent, cancelReason: CHUNK })) break
      }
      if (sent === FLOOD_MESSAGES) stream.end()
    }
    stream.receive({ message: () => {}, drain: fill, close: () => seen.mark('flood over') })
    fill()
    seen.mark('flood stopped', () => sent)
  },
  slow(stream, seen) {
    let received = 0
    stream.receive({
      message: () => {
        received++
      },
      end: () => {
        seen.mark('slow received', received)
        stream.end()
      },
      close: () => {},
    })
    stream.pause()
    seen.mark('slow stream', stream)
  },
  fail(stream) {
    stream.receive({ message: () => stream.fail(etcdErrors.noLeader.error()), close: () => {} })
  },
}

/** Collects the messages of a stream and its error. */
function collect<In>(stream: MessageStream<In, never>) {
  const messages: In[] = []
  const closed = new Promise<RpcError | undefined>((resolve) => {
    stream.receive({ message: (message) => messages.push(message), close: resolve })
  })
  return { messages, closed }
}

const failure = (promise: Promise<unknown>) =>
  promise.then(
    () => {
      throw new Error('it succeeded')
    },
    (error) => error as RpcError,
  )

const turns = async (count: number) => {
  for (let i = 0; i < count; i++) await new Promise((resolve) => setImmediate(resolve))
}

describe.each([
  ['over gRPC', withGrpcJs],
  ['over gRPC between members', withHttp2],
  ...(openssl === undefined ? [] : WITH_TLS),
  ['in process', inProcess],
] as const)('%s', (name, start) => {
  let testServer: TestServer
  let channel: Channel
  let seen: Seen
  const table: { current: ServiceTable } = { current: [] }

  beforeAll(async () => {
    seen = new Seen()
    table.current = services(seen)
    testServer = await start(table.current)
    channel = testServer.transport.connect(testServer.address)
  })
  afterAll(async () => {
    channel.close()
    await testServer.stop()
  })

  const watch = (scenario: string, options = {}) =>
    channel.stream(Watch.watch, { metadata: { scenario }, ...options })

  test('a response that is returned in encoded pieces arrives completely', async () => {
    const { prevKv } = await channel.call(KV.put, { key: bytes('pieces') })
    expect(text(prevKv!.value)).toBe('x'.repeat(100_000))
  })

  test("a call returns the handler's response, with default values for missing fields", async () => {
    const response = await channel.call(KV.put, { key: bytes('a'), value: bytes('b') })
    expect(response.header).toEqual({ clusterId: 0n, memberId: 0n, revision: 7, raftTerm: 0 })
    expect(text(response.prevKv!.value)).toBe('b')
    expect(response.prevKv!.lease).toBe(0n)
  })

  test('the caller can reuse the bytes of a request immediately', async () => {
    const value = Buffer.from('before')
    const call = channel.call(KV.put, { key: bytes('a'), value })
    value.write('after!')
    expect(text((await call).prevKv!.value)).toBe('before')
  })

  test('handlers receive metadata', async () => {
    const response = await channel.call(
      KV.put,
      { key: bytes('metadata') },
      { metadata: { token: 'secret' } },
    )
    expect(text(response.prevKv!.value)).toBe('secret')
  })

  test("a handler's error arrives with its code and text, and neverSent is false", async () => {
    const error = await failure(channel.call(KV.put, { key: bytes('fail') }))
    expect(error).toBeInstanceOf(RpcError)
    expect(error).toMatchObject({
      code: Status.NOT_FOUND,
      details: 'etcdserver: requested lease not found',
      neverSent: false,
    })
  })

  test('an unexpected error in a handler arrives as UNKNOWN, with its text', async () => {
    const error = await failure(channel.call(KV.put, { key: bytes('bug') }))
    expect(error).toMatchObject({ code: Status.UNKNOWN, details: 'percent % and ünïcode' })
  })

  test('a call to an unknown method fails with UNIMPLEMENTED', async () => {
    const error = await failure(channel.call(Maintenance.status, {}))
    expect(error.code).toBe(Status.UNIMPLEMENTED)
  })

  test('a deadline ends the call on both sides', async () => {
    const error = await failure(
      channel.call(KV.put, { key: bytes('hang'), value: bytes('A') }, { timeoutMs: 500 }),
    )
    expect(error).toMatchObject({ code: Status.DEADLINE_EXCEEDED, neverSent: false })
    await seen.wait('aborted A')
  })

  test('aborting ends the call on both sides', async () => {
    const abort = new AbortController()
    const call = channel.call(
      KV.put,
      { key: bytes('hang'), value: bytes('B') },
      { signal: abort.signal },
    )
    await seen.wait('hanging B')
    abort.abort()
    expect((await failure(call)).code).toBe(Status.CANCELLED)
    await seen.wait('aborted B')
  })

  test('a call that is aborted immediately leaves no pending handler', async () => {
    const abort = new AbortController()
    const call = channel.call(KV.put, { key: bytes('hang') }, { signal: abort.signal })
    abort.abort()
    expect(await failure(call)).toMatchObject({ code: Status.CANCELLED })
    const late = channel.call(KV.put, { key: bytes('hang') }, { timeoutMs: 0 })
    expect(await failure(late)).toMatchObject({ code: Status.DEADLINE_EXCEEDED })
    await channel.call(KV.put, { key: bytes('a') })
    await turns(50)
    expect(seen.hanging).toBe(0)
  })

  test('a call whose signal is already aborted is not sent', async () => {
    const error = await failure(
      channel.call(KV.put, { key: bytes('a') }, { signal: AbortSignal.abort() }),
    )
    expect(error).toMatchObject({ code: Status.CANCELLED, neverSent: true })
  })

  test('a stream keeps the order of messages and ends after the half-close', async () => {
    const stream = watch('echo')
    const { messages, closed } = collect(stream as never)
    for (let i = 0; i < 300; i++) stream.send({ cancelRequest: { watchId: i } })
    stream.end()
    expect(stream.send({})).toBe(false)
    expect(await closed).toBeUndefined()
    expect((messages as WatchResponse[]).map((m) => m.watchId)).toEqual(
      Array.from({ length: 300 }, (_, i) => i),
    )
  })

  test('encoded bytes arrive as a message', async () => {
    const stream = watch('echo')
    const { messages, closed } = collect(stream as never)
    const encoded = Watch.watch.request.encode({ cancelRequest: { watchId: 42 } }).finish()
    stream.sendBytes(encoded)
    stream.sendBytes(encoded)
    stream.end()
    await closed
    expect((messages as WatchResponse[]).map((m) => m.watchId)).toEqual([42, 42])
  })

  test('a server-streaming call returns all responses to its request', async () => {
    const stream = channel.stream(KV.rangeStream)
    const { messages, closed } = collect(stream as never)
    stream.send({ key: bytes('a'), limit: 100 })
    stream.end()
    expect(await closed).toBeUndefined()
    expect(messages).toHaveLength(100)
  })

  test('a client-streaming call returns its response after the last request', async () => {
    const stream = channel.stream(Peer.exchange)
    const { messages, closed } = collect(stream as never)
    for (let i = 0; i < 50; i++) stream.send({})
    stream.end()
    expect(await closed).toBeUndefined()
    expect(messages).toHaveLength(1)
    expect(await seen.wait('client stream')).toBe(50)
  })

  test("a stream closes with the server's error", async () => {
    const stream = watch('fail')
    const { closed } = collect(stream as never)
    stream.send({})
    expect(await closed).toMatchObject({
      code: Status.UNAVAILABLE,
      details: 'etcdserver: no leader',
      neverSent: false,
    })
  })

  test('a stream to an unknown method fails with UNIMPLEMENTED', async () => {
    const { closed } = collect(channel.stream(Maintenance.snapshot) as never)
    expect((await closed)?.code).toBe(Status.UNIMPLEMENTED)
  })

  test('cancelling a stream closes it on both sides', async () => {
    const stream = watch('hold')
    let echoed: () => void = () => {}
    const running = new Promise<void>((resolve) => {
      echoed = resolve
    })
    const closed = new Promise<RpcError | undefined>((resolve) => {
      stream.receive({ message: () => echoed(), close: resolve })
    })
    stream.send({})
    await running
    const mine = new RpcError(Status.CANCELLED, 'enough')
    stream.fail(mine)
    expect(await closed).toBe(mine)
    await seen.wait('hold aborted')
    expect(await seen.wait('server closed')).toMatchObject({ code: Status.CANCELLED })
    expect(stream.send({})).toBe(false)
  })

  test("a handler's signal is aborted even if its stream ends normally", async () => {
    const stream = watch('once')
    const { closed } = collect(stream as never)
    stream.send({})
    expect(await closed).toBeUndefined()
    await seen.wait('once aborted')
  })

  test('a deadline ends a stream', async () => {
    const { closed } = collect(watch('echo', { timeoutMs: 50 }) as never)
    expect((await closed)?.code).toBe(Status.DEADLINE_EXCEEDED)
  })

  test('pausing a stream limits what the server sends, without losing messages', async () => {
    const stream = watch('flood')
    const ids: number[] = []
    const closed = new Promise<RpcError | undefined>((resolve) => {
      stream.receive({ message: (m) => ids.push(m.watchId), close: resolve })
    })
    stream.pause()
    const sent = (await seen.wait('flood stopped')) as () => number
    let before = -1
    while (sent() !== before) {
      before = sent()
      await turns(200)
    }
    const heldBytes = (sent() - ids.length) * CHUNK.length
    expect(heldBytes).toBeLessThan(2 * 1024 * 1024)
    expect(sent()).toBeLessThan(FLOOD_MESSAGES)
    stream.resume()
    expect(await closed).toBeUndefined()
    expect(ids).toEqual(Array.from({ length: FLOOD_MESSAGES }, (_, i) => i + 1))
  })

  test('if the server pauses a stream, the client must wait until it drains', async () => {
    const stream = watch('slow')
    let drained: () => void = () => {}
    const drain = new Promise<void>((resolve) => {
      drained = resolve
    })
    const closed = new Promise<RpcError | undefined>((resolve) => {
      stream.receive({ message: () => {}, drain: () => drained(), close: resolve })
    })
    const server = (await seen.wait('slow stream')) as MessageStream<never, never>
    let sent = 0
    const big = { createRequest: { key: bytes('k'.repeat(8 * 1024)) } }
    while (stream.send(big)) sent++
    sent++
    expect(sent).toBeLessThan(200)
    server.resume()
    await drain
    stream.end()
    await closed
    expect(await seen.wait('slow received')).toBe(sent)
  })

  test('a thousand concurrent calls get their own responses', async () => {
    const calls = Array.from({ length: 1000 }, (_, i) =>
      channel.call(KV.put, { key: bytes(`k${i}`), value: bytes(`v${i}`) }),
    )
    const values = (await Promise.all(calls)).map((response) => text(response.prevKv!.value))
    expect(values).toEqual(Array.from({ length: 1000 }, (_, i) => `v${i}`))
  })

  test('closing a channel fails open and later calls with CANCELLED', async () => {
    const other = testServer.transport.connect(testServer.address)
    const call = other.call(KV.put, { key: bytes('hang') })
    const { closed } = collect(other.stream(Watch.watch) as never)
    await turns(20)
    other.close()
    other.close()
    expect((await failure(call)).code).toBe(Status.CANCELLED)
    expect((await closed)?.code).toBe(Status.CANCELLED)
    expect(await failure(other.call(KV.put, {}))).toMatchObject({
      code: Status.CANCELLED,
      neverSent: true,
    })
    const late = await collect(other.stream(Watch.watch) as never).closed
    expect(late).toMatchObject({ code: Status.CANCELLED, neverSent: true })
  })

  if (name !== 'in process') {
    test('a request above the limit is refused with RESOURCE_EXHAUSTED', async () => {
      const value = Buffer.alloc(REQUEST_BYTES_MAX + 1)
      const error = await failure(channel.call(KV.put, { key: bytes('a'), value }))
      expect(error.code).toBe(Status.RESOURCE_EXHAUSTED)
    })
  }
})
