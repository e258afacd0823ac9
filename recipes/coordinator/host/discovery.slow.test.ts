/** Whom `fetch` sends requests to, with real sockets. */

import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import { type AddressInfo, createServer as createTcpServer, type Socket } from 'node:net'
import { runInThisContext } from 'node:vm'
import { expect, test } from '@jest/globals'
import { EnvHttpProxyAgent, getGlobalDispatcher, ProxyAgent, setGlobalDispatcher } from 'undici'
import type { Client, Lease } from '../../../client/index.js'
import { cleanups } from '../../../test/support/cleanups.js'
import { useSingleMember } from '../../../test/support/client/use-single-member.js'
import { waitFor } from '../../../test/support/processes/process-cluster.js'
import { Coordinator } from '../coordinator.js'
import type { DiscoveryOptions } from '../options.js'

let client: Client
useSingleMember((one) => {
  client = one
})

let prefix = ''
function createCaller(discovery: DiscoveryOptions = {}): Coordinator {
  prefix = `${prefix}p`
  const app = new Coordinator({ service: 'web', client, prefix, discovery, closeTimeoutMs: 400 })
  cleanups.push(() => app.close())
  return app
}

async function listen(text: string, port = 0): Promise<Server> {
  const server = createServer((_, response) => response.setHeader('connection', 'close').end(text))
  cleanups.push(() => server.close().closeAllConnections())
  await once(server.listen(port, '127.0.0.1'), 'listening')
  return server
}

const portOf = (server: Pick<Server, 'address'>) => (server.address() as AddressInfo).port

/** Registers an address on a lease that is not renewed. Returns the lease. */
async function register(path: string, port: number) {
  const lease = await client.lease.grant(600)
  const value = JSON.stringify({ Addr: `127.0.0.1:${port}`, protocol: 'http' })
  await client.kv.put(`${prefix}/services/${path}`, value, { lease })
  return lease
}

const vanish = async (path: string) =>
  client.lease.revoke((await client.kv.get(`${prefix}/services/${path}`))!.lease)
const call = async (app: Coordinator) =>
  (await app.fetch('http://orders', { method: 'DELETE', waitMs: 0 })).text()
const untilPickable = (app: Coordinator, ids: string) =>
  waitFor(
    `the instances '${ids}'`,
    () =>
      `${app
        .instances('orders')
        .pickable()
        .map(({ id }) => id)}` === ids,
  )

/** The store counts whole seconds, so only a renewal after a pause is visible. */
async function renewLater(lease: Lease): Promise<void> {
  const read = async () => (await client.lease.timeToLive(lease)).ttlSeconds
  const first = await read()
  await waitFor('the lease to age', async () => (await read()) < first - 2)
  await client.lease.keepAliveOnce(lease)
}

test('instances that have lost the store keep their shares until they end', async () => {
  const app = createCaller({ protectThreshold: 0.5 })
  const servers = await Promise.all(['a', 'b', 'c'].map((id) => listen(id)))
  for (const [i, id] of ['a', 'b', 'c'].entries())
    await register(`orders/${id}`, portOf(servers[i]!))
  await untilPickable(app, 'a,b,c')
  await Promise.all([vanish('orders/a'), vanish('orders/b')])
  await waitFor('the protection', () => app.instances('orders').protecting)
  await untilPickable(app, 'a,b,c')
  servers[0]!.close().closeAllConnections()
  await untilPickable(app, 'b,c')
})

test('a vanished instance gets no requests once another process registers its address', async () => {
  const app = createCaller()
  const port = portOf(await listen('users'))
  await register('orders/a', port)
  await untilPickable(app, 'a')
  await register('users/b', port)
  await vanish('orders/a')
  await untilPickable(app, '')
})

test('a crashed instance gets no requests once another service registers its address', async () => {
  const app = createCaller()
  const port = portOf(await listen('users'))
  const lease = await register('orders/a', port)
  await untilPickable(app, 'a')
  await call(app)
  // The caller lists all addresses in the background.
  for (let i = 0; i < 5; i++) await client.kv.put('round trip', '')
  await register('users/c', port)
  await untilPickable(app, '')
  await expect(call(app)).rejects.toMatchObject({ code: 'unavailable' })
  // A renewal shows that the two share the address on purpose.
  await renewLater(lease)
  await untilPickable(app, 'a')
})

/** Starts a request to a listener that reads nothing, and lets it vanish. Returns its connections. */
async function callBlocked(app: Coordinator) {
  const sockets: Socket[] = []
  const blocked = createTcpServer({ allowHalfOpen: true }, (socket) => sockets.push(socket))
  cleanups.push(() => {
    blocked.close()
    for (const socket of sockets) socket.destroy()
  })
  await once(blocked.listen(0, '127.0.0.1'), 'listening')
  await register('orders/a', portOf(blocked))
  const text = app.fetch('http://orders').then((response) => response.text())
  await once(blocked, 'connection')
  await register('orders/b', portOf(await listen('b')))
  await vanish('orders/a')
  return { sockets, text }
}

test('a blocked instance keeps its request for blockedMsMax, and gets no new ones', async () => {
  const patient = createCaller()
  const { sockets, text } = await callBlocked(patient)
  expect(await (await callBlocked(createCaller({ blockedMsMax: 3_000 }))).text).toBe('b')
  expect([await call(patient), await call(patient)]).toEqual(['b', 'b'])
  sockets[0]!.end('HTTP/1.1 200 OK\r\ncontent-length: 1\r\n\r\na')
  expect(await text).toBe('a')
})

test.each([
  ['HTTP_PROXY', (uri: string) => new EnvHttpProxyAgent({ httpProxy: uri, noProxy: '' })],
  ['a ProxyAgent', (uri: string) => new ProxyAgent(uri)],
])('requests bypass %s, unless the call passes it', async (_, create) => {
  const app = createCaller()
  const proxy = (await listen('proxy')).on('connect', (_, socket) =>
    socket.end('HTTP/1.1 403 No\r\n\r\n'),
  )
  await register('orders/a', portOf(await listen('a')))
  const agent = create(`http://127.0.0.1:${portOf(proxy)}`)
  new Request('http://localhost')
  // Jest gives each test file a global object of its own, and Node's `fetch` reads the real one.
  const main = runInThisContext('globalThis')
  const [keys, own] = [
    [1, 2].map((n) => Symbol.for(`undici.globalDispatcher.${n}`)),
    getGlobalDispatcher(),
  ]
  const before = keys.map((key) => main[key])
  setGlobalDispatcher(agent)
  for (const key of keys) main[key] = Reflect.get(globalThis, key)
  cleanups.push(() => {
    setGlobalDispatcher(own)
    for (const [i, key] of keys.entries()) main[key] = before[i]
  })
  expect(await call(app)).toBe('a')
  const passed = app.fetch('http://orders', { dispatcher: main[keys[0]!], waitMs: 0 })
  expect(
    await passed.then(
      (response) => response.text(),
      () => 'proxy',
    ),
  ).toBe('proxy')
})
