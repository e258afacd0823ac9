/** The same situations for each transport, with real sockets. */

import { once } from 'node:events'
import { createReadStream } from 'node:fs'
import { createServer } from 'node:http'
import { type AddressInfo, createServer as createTcpServer } from 'node:net'
import { Readable } from 'node:stream'
import { credentials, Client as GrpcClient, Server, ServerCredentials, status } from '@grpc/grpc-js'
import { describe, expect, test } from '@jest/globals'
import { request } from 'undici'
import type { Client } from '../../client/index.js'
import { registerConclaveResolver } from '../../recipes/adapters/grpc/grpc-resolver.js'
import { registryDispatcher } from '../../recipes/adapters/undici/undici-dispatcher.js'
import { Coordinator, Registry } from '../../recipes/index.js'
import { dialTcp } from '../../recipes/registry/host/dial-tcp.js'
import { createInstance } from '../../recipes/registry/instance.js'
import { cleanups } from '../support/cleanups.js'
import { useSingleMember } from '../support/client/use-single-member.js'
import { waitFor } from '../support/processes/process-cluster.js'

let client: Client
useSingleMember((one) => {
  client = one
})

const PREFIX = 'conclave/services'
/** Returns the status for a request to an instance. */
type Respond = () => number

interface Transport {
  /** Starts a server that responds with its id. Returns its port. */
  listen(id: string, respond: Respond): Promise<number>
  /** Returns a function that calls `orders`, and resolves with the response's text. */
  connect(options?: { protectThreshold: number }, waitMs?: number): () => Promise<string>
}

function createRegistry(ttlSeconds = 600): Registry {
  const registry = new Registry(client, PREFIX, { ttlSeconds })
  cleanups.push(() => registry.close())
  return registry
}

async function listenHttp(id: string, respond: Respond): Promise<number> {
  const server = createServer((_, response) => response.writeHead(respond()).end(id))
  cleanups.push(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

const same = (bytes: Buffer) => bytes
const PATH = '/orders/Get'

const TRANSPORTS: Record<string, Transport> = {
  'app.fetch': {
    listen: listenHttp,
    connect(options, waitMs = 10_000) {
      const app = new Coordinator({ service: 'web', client, discovery: options ?? {} })
      cleanups.push(() => app.close())
      return async () => (await app.fetch('http://orders', { method: 'POST', waitMs })).text()
    },
  },
  undici: {
    listen: listenHttp,
    connect(options) {
      const dispatcher = registryDispatcher(createRegistry(), options)
      cleanups.push(() => dispatcher.close())
      return async () => (await request('http://orders.conclave', { dispatcher })).body.text()
    },
  },
  gRPC: {
    listen(id, respond) {
      const server = new Server()
      const answer = (_: unknown, done: (error: object | null, value?: Buffer) => void) => {
        const code = respond() === 404 ? status.UNIMPLEMENTED : undefined
        done(code === undefined ? null : { code, details: id }, Buffer.from(id))
      }
      server.register(PATH, answer, same, same, 'unary')
      cleanups.push(() => server.forceShutdown())
      return new Promise((resolve) =>
        server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (_, port) =>
          resolve(port),
        ),
      )
    },
    connect(options) {
      const resolver = registerConclaveResolver(createRegistry(), options)
      const orders = new GrpcClient(resolver.target('orders'), credentials.createInsecure())
      cleanups.push(() => {
        orders.close()
        resolver.close()
      })
      return () =>
        new Promise((resolve) =>
          orders.makeUnaryRequest(PATH, same, same, Buffer.of(), (error, id) =>
            resolve(`${error?.details ?? id}`),
          ),
        )
    },
  },
}

describe.each(Object.entries(TRANSPORTS))('%s', (_, { listen, connect }) => {
  async function start(id: string) {
    const instance = { status: 200, lease: await client.lease.grant(600) }
    const port = await listen(id, () => instance.status)
    const value = JSON.stringify({ Addr: `127.0.0.1:${port}` })
    await client.kv.put(`${PREFIX}/orders/${id}`, value, { lease: instance.lease })
    return instance
  }

  const callAtOnce = (call: () => Promise<string>) => Promise.all(Array.from({ length: 24 }, call))
  const untilServedBy = (call: () => Promise<string>, ids: string) =>
    waitFor(`calls to ${ids}`, async () => `${[...new Set(await callAtOnce(call))].sort()}` === ids)

  test('uses a vanished instance only as a last resort', async () => {
    const [a, b, call] = [await start('a'), await start('b'), connect()]
    await untilServedBy(call, 'a,b')
    await client.lease.revoke(b.lease)
    await untilServedBy(call, 'a')
    await client.lease.revoke(a.lease)
    await untilServedBy(call, 'a,b')
  })

  test('with a threshold, keeps the share of a vanished instance, whatever its status', async () => {
    const [, other, cutOff] = [await start('a'), await start('other'), await start('cut-off')]
    const [call] = [connect({ protectThreshold: 0.5 }), await start('deleted')]
    await untilServedBy(call, 'a,cut-off,deleted,other')
    await client.kv.delete(`${PREFIX}/orders/deleted`)
    await client.lease.revoke(cutOff.lease)
    await untilServedBy(call, 'a,other')
    cutOff.status = 404
    await client.lease.revoke(other.lease)
    await untilServedBy(call, 'a,cut-off,other')
    await waitFor(
      'equal shares',
      async () => (await callAtOnce(call)).filter((id) => id === 'cut-off').length === 8,
    )
  })

  test('names the protocol of an instance that it cannot call', async () => {
    const port = await listen('a', () => 200)
    await createRegistry().register({ name: 'orders', address: '127.0.0.1', port, protocol: 'ws' })
    const call = connect(undefined, 0)
    const fail = () => call().catch(({ message }) => message)
    await waitFor('the error', async () => /is up, but has the protocol 'ws'/.test(await fail()))
  })

  test('fails no call while a neighbour at the same address starts', async () => {
    const at = { address: '127.0.0.1', port: await listen('gateway', () => 200) }
    await createRegistry().register({ name: 'orders', ...at })
    const [call, view] = [connect(), createRegistry().service('orders')]
    await Promise.all([call(), view.ready()])
    const changed = new Promise((resolve) => view.on('change', resolve))
    await createRegistry().register({ name: 'users', ...at })
    await changed
    expect(new Set(await callAtOnce(call))).toEqual(new Set(['gateway']))
  })
})

test('a probe ends when the server greets it in another protocol', async () => {
  const server = createTcpServer((socket) => socket.on('error', () => {}).write('J\0\0\0\n8.4.0'))
  cleanups.push(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const instance = createInstance({ name: 'db', address: '127.0.0.1', port }, () => 'a')
  const results: string[] = []
  const record = (result: string) => void results.push(result)
  cleanups.push(dialTcp(instance, () => {}, record))
  await waitFor('the greeting', () => results.length === 2)
  expect(results).toEqual(['listening', 'foreign'])
})

/** Yields a chunk, and fails like the request of a client that has hung up. */
async function* breakUpload() {
  yield Buffer.from('rows')
  throw Object.assign(new Error('aborted'), { code: 'ECONNRESET' })
}

const BAD_REQUESTS: Record<string, () => object> = {
  'a refused header': () => ({ body: 'rows', headers: { expect: '100-continue' } }),
  'an invalid header': () => ({ body: 'rows', headers: { 'transfer-encoding': 'x' } }),
  'a wrong length': () => ({ body: Readable.from(['rows']), headers: { 'content-length': '9' } }),
  'a broken iterator': () => ({ body: breakUpload() }),
  'a broken stream': () => ({ body: Readable.from(breakUpload()) }),
  'a missing file': () => ({ body: createReadStream('no such file') }),
}

describe.each(['app.fetch', 'undici'])('the circuit breaker of %s', (transport) => {
  /** Sends a dozen POSTs that fail, and returns how many instances then get requests. */
  async function countUsedAfter(createOptions: () => object): Promise<number> {
    for (const id of ['a', 'b']) {
      const server = createServer((incoming, response) => {
        if (incoming.headers.reset) incoming.socket.resetAndDestroy()
        else incoming.resume().on('end', () => response.end(id))
      })
      cleanups.push(() => server.close().closeAllConnections())
      await once(server.listen(0, '127.0.0.1'), 'listening')
      const { port } = server.address() as AddressInfo
      await createRegistry().register({ name: 'orders', address: '127.0.0.1', port })
    }
    const app = new Coordinator({ service: 'web', client })
    const dispatcher = registryDispatcher(createRegistry())
    cleanups.push(
      () => app.close(),
      () => dispatcher.close(),
    )
    const send = async (options: object) =>
      transport === 'undici'
        ? (await request('http://orders.conclave', { dispatcher, ...options })).body.text()
        : (await app.fetch('http://orders', { duplex: 'half', ...options })).text()
    await send({})
    for (let i = 0; i < 12; i++)
      await expect(send({ method: 'POST', ...createOptions() })).rejects.toBeDefined()
    return new Set([await send({}), await send({})]).size
  }

  test.each(Object.entries(BAD_REQUESTS))('ignores %s', async (_, createOptions) => {
    expect(await countUsedAfter(createOptions)).toBe(2)
  })

  test('counts a connection that the instance resets during an upload', async () => {
    const createOptions = () => ({ body: Readable.from(['rows']), headers: { reset: '1' } })
    expect(await countUsedAfter(createOptions)).toBe(1)
  })
})
