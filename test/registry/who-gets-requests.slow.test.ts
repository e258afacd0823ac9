/** The same situations for each transport that sees responses, with real sockets. */

import { once } from 'node:events'
import { createServer } from 'node:http'
import { type AddressInfo, createServer as createTcpServer } from 'node:net'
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
  connect(): () => Promise<string>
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
    connect() {
      const app = new Coordinator({ service: 'web', client })
      cleanups.push(() => app.close())
      return async () => (await app.fetch('http://orders', { method: 'POST' })).text()
    },
  },
  undici: {
    listen: listenHttp,
    connect() {
      const dispatcher = registryDispatcher(createRegistry())
      cleanups.push(() => dispatcher.close())
      return async () => (await request('http://orders.conclave', { dispatcher })).body.text()
    },
  },
  gRPC: {
    listen(id, respond) {
      const server = new Server()
      const answer = (_: unknown, done: (error: object | null, value?: Buffer) => void) => {
        const code = { 502: status.UNAVAILABLE, 404: status.UNIMPLEMENTED }[respond()]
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
    connect() {
      const resolver = registerConclaveResolver(createRegistry())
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
    const instance = { status: 200, errors: 0, lease: await client.lease.grant(600) }
    const port = await listen(id, () => {
      if (instance.status !== 200) instance.errors++
      return instance.status
    })
    const value = JSON.stringify({ Addr: `127.0.0.1:${port}` })
    await client.kv.put(`${PREFIX}/orders/${id}`, value, { lease: instance.lease })
    return instance
  }

  const callAtOnce = (call: () => Promise<string>) => Promise.all(Array.from({ length: 24 }, call))
  const untilServedBy = (call: () => Promise<string>, ids: string) =>
    waitFor(`calls to ${ids}`, async () => `${[...new Set(await callAtOnce(call))].sort()}` === ids)

  test.each([502, 404])(
    'keeps only the instance that has lost its lease and serves, if a proxy responds with %d',
    async (proxyStatus) => {
      const [, cutOff, dead] = [await start('a'), await start('cut-off'), await start('dead')]
      const [call] = [connect(), await start('deleted')]
      await untilServedBy(call, 'a,cut-off,dead,deleted')
      await client.kv.delete(`${PREFIX}/orders/deleted`)
      await client.lease.revoke(dead.lease)
      await untilServedBy(call, 'a,cut-off')
      dead.status = proxyStatus
      await client.lease.revoke(cutOff.lease)
      await waitFor('a trial', async () => (await callAtOnce(call)).includes('dead'))
      await waitFor(
        'equal shares',
        async () => (await callAtOnce(call)).filter((id) => id === 'cut-off').length > 8,
      )
      await untilServedBy(call, 'a,cut-off')
      expect(dead.errors).toBe(1)
    },
  )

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
  const cause = await new Promise((onEnd) =>
    dialTcp(instance, { onDial() {}, onConnect() {}, onEnd }),
  )
  expect(cause).toBe('foreign')
})
