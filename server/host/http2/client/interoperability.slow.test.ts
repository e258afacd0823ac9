/** The transport between members, against servers that use other HTTP/2 implementations. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type ServerUnaryCall,
  type sendUnaryData,
} from '@grpc/grpc-js'
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import type { Channel, TlsOptions } from '../../../../client/host/transport.js'
import type { Codec } from '../../../../client/wire/codec.js'
import type {
  PutRequest,
  PutResponse,
  WatchResponse,
} from '../../../../client/wire/generated/rpc.js'
import { KV, Watch } from '../../../../client/wire/methods.js'
import { type RpcError, Status } from '../../../../client/wire/status.js'
import { etcdServer, ProcessCluster } from '../../../../test/support/processes/process-cluster.js'
import { describeWithTools } from '../../../../test/support/skip.js'
import { type Certificates, makeCertificates } from '../../../../test/support/tools/certificates.js'
import { findEtcd, findTool } from '../../../../test/support/tools/find-tool.js'
import { Http2Transport } from './transport.js'

const openssl = findTool('openssl', 'OPENSSL_BIN')
const etcd = findEtcd()
const MESSAGE_BYTES_MAX = 16 * 1024 * 1024

const serialize =
  <T>(codec: Codec<T>) =>
  (message: T) =>
    Buffer.from(codec.encode(message as never).finish())

/** Starts a grpc-js server that echoes puts and watches. */
async function startGrpcJs(address: string, credentials: ServerCredentials) {
  const server = new Server({ 'grpc.max_receive_message_length': MESSAGE_BYTES_MAX })
  const definition = <In, Out>(
    { path, request, response }: { path: string; request: Codec<In>; response: Codec<Out> },
    isStream: boolean,
  ) => ({
    path,
    requestStream: isStream,
    responseStream: isStream,
    requestSerialize: serialize(request),
    requestDeserialize: (bytes: Buffer) => request.decode(bytes),
    responseSerialize: serialize(response),
    responseDeserialize: (bytes: Buffer) => response.decode(bytes),
  })
  server.addService(
    { put: definition(KV.put, false), watch: definition(Watch.watch, true) },
    {
      put(call: ServerUnaryCall<PutRequest, PutResponse>, respond: sendUnaryData<unknown>) {
        const { key, value } = call.request
        if (key.length > 0) respond(null, { prevKv: { value } })
        else respond({ code: Status.NOT_FOUND, details: '100 % ünïcode' })
      },
      watch(stream: ServerDuplexStream<unknown, unknown>) {
        let count = 0
        stream.on('data', () => stream.write({ watchId: ++count }))
        stream.on('end', () => stream.end())
      },
    },
  )
  const port = await new Promise<number>((resolve, reject) =>
    server.bindAsync(address, credentials, (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    ),
  )
  return { port, stop: () => server.forceShutdown() }
}

/** Opens a watch stream, sends as many requests, and returns the responses. */
async function exchange(channel: Channel, count: number): Promise<WatchResponse[]> {
  const stream = channel.stream(Watch.watch)
  const responses: WatchResponse[] = []
  const closed = new Promise<RpcError | undefined>((resolve) => {
    stream.receive({ message: (message) => responses.push(message), close: resolve })
  })
  for (let i = 0; i < count; i++) stream.send({ progressRequest: {} })
  stream.end()
  expect(await closed).toBeUndefined()
  return responses
}

const KINDS = [
  'plain TCP',
  'a Unix socket',
  ...(openssl === undefined ? [] : ['TLS', 'mutual TLS']),
]

describe.each(KINDS)('a grpc-js server over %s', (kind) => {
  let certificates: Certificates | undefined
  let directory: string
  let channel: Channel
  let stop: () => void

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'conclave-grpc-'))
    if (kind === 'plain TCP' || kind === 'a Unix socket') {
      const address = kind === 'plain TCP' ? '127.0.0.1:0' : `unix:${directory}/socket`
      const server = await startGrpcJs(address, ServerCredentials.createInsecure())
      stop = server.stop
      const url = kind === 'plain TCP' ? `http://127.0.0.1:${server.port}` : address
      channel = new Http2Transport().connect(url)
      return
    }
    certificates = makeCertificates(openssl!)
    const { ca, server: own, client } = certificates
    const pair = { private_key: Buffer.from(own.key), cert_chain: Buffer.from(own.cert) }
    const isMutual = kind === 'mutual TLS'
    const credentials = ServerCredentials.createSsl(Buffer.from(ca.cert), [pair], isMutual)
    const server = await startGrpcJs('127.0.0.1:0', credentials)
    stop = server.stop
    const tls: TlsOptions = { ca: ca.cert, ...(isMutual && { cert: client.cert, key: client.key }) }
    channel = new Http2Transport().connect(`https://127.0.0.1:${server.port}`, { tls })
  })
  afterAll(() => {
    channel.close()
    stop()
    certificates?.remove()
    rmSync(directory, { recursive: true })
  })

  test('responds to small and large calls', async () => {
    for (const bytes of [0, 1, 5_000, 3_000_000]) {
      const value = Buffer.alloc(bytes, 'x')
      const { prevKv } = await channel.call(KV.put, { key: Buffer.from('a'), value })
      expect(value.equals(prevKv!.value)).toBe(true)
    }
  })

  test('returns its errors', async () => {
    await expect(channel.call(KV.put, {})).rejects.toMatchObject({
      code: Status.NOT_FOUND,
      details: '100 % ünïcode',
    })
  })

  test('exchanges messages on a stream, in order', async () => {
    const responses = await exchange(channel, 2_000)
    expect(responses.map(({ watchId }) => watchId)).toEqual(
      Array.from({ length: 2_000 }, (_, i) => i + 1),
    )
  })
})

describeWithTools({ etcd }, 'etcd, which uses grpc-go', () => {
  let cluster: ProcessCluster
  let channel: Channel

  beforeAll(async () => {
    cluster = await ProcessCluster.start(1, { server: etcdServer(etcd!) })
    channel = new Http2Transport().connect(cluster.endpoints[0]!)
  })
  afterAll(async () => {
    channel?.close()
    await cluster?.stop()
  })

  test('responds to small and large calls', async () => {
    const key = Buffer.from('a')
    for (const bytes of [0, 1, 5_000, 1_000_000]) {
      const value = Buffer.alloc(bytes, 'x')
      await channel.call(KV.put, { key, value })
      const { kvs } = await channel.call(KV.range, { key })
      expect(value.equals(kvs[0]!.value)).toBe(true)
    }
  })

  test('returns its errors', async () => {
    await expect(channel.call(KV.put, {})).rejects.toMatchObject({
      code: Status.INVALID_ARGUMENT,
      details: 'etcdserver: key is not provided',
    })
  })

  test('responds to a thousand concurrent calls', async () => {
    const key = Buffer.from('b')
    const calls = Array.from({ length: 1_000 }, () => channel.call(KV.range, { key }))
    expect(await Promise.all(calls)).toHaveLength(1_000)
  })
})
