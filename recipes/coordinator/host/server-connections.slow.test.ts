/** Tests what the clients of a registered server notice when its coordinator closes. */

import { once } from 'node:events'
import { Agent, createServer, get, type IncomingMessage, type ServerResponse } from 'node:http'
import * as http2 from 'node:http2'
import * as https from 'node:https'
import * as net from 'node:net'
import { buffer, text } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import Fastify from 'fastify'
import { WebSocket, WebSocketServer } from 'ws'
import { testWithTools } from '../../../test/support/skip.js'
import { makeCertificates } from '../../../test/support/tools/certificates.js'
import { findTool } from '../../../test/support/tools/find-tool.js'
import { startTestCoordinator } from '../../../testing/index.js'
import { fastifyConclave } from '../../adapters/fastify/fastify.js'

const HOST = '127.0.0.1'
const openssl = findTool('openssl', 'OPENSSL_BIN')
let started: Awaited<ReturnType<typeof startTestCoordinator>>

beforeAll(async () => {
  started = await startTestCoordinator()
})
afterAll(() => started.stop())

/** A close that waits for its time limit exceeds that of the test. */
const createApp = (closeTimeoutMs = 3_600_000) => started.addReplica({ closeTimeoutMs })
const ignore = () => {}

async function listen(server: net.Server): Promise<number> {
  await once(server.listen(0, HOST), 'listening')
  return (server.address() as net.AddressInfo).port
}

function waitForClose(emitter: NodeJS.EventEmitter): Promise<unknown> {
  return new Promise((resolve) => emitter.on('error', ignore).on('close', resolve))
}

/** Opens a connection that sends nothing. Its end shows that quiet connections are being closed. */
async function openSilent(server: net.Server): Promise<{ closed: Promise<unknown> }> {
  const { port } = server.address() as net.AddressInfo
  const closed = waitForClose(net.connect(port, HOST).resume())
  await once(server, 'connection')
  return { closed }
}

function request(port: number, options: object = {}): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    get({ host: HOST, port, ...options }, resolve).on('error', reject)
  })
}

async function openWebSocket(port: number): Promise<WebSocket> {
  const socket = new WebSocket(`ws://${HOST}:${port}`)
  await once(socket, 'open')
  return socket
}

test('ends WebSockets, event streams and silent sockets, also those from before register()', async () => {
  const app = createApp()
  const server = createServer((_, response) => response.write(': open\n\n'))
  new WebSocketServer({ server })
  const port = await listen(server)
  const early = await openWebSocket(port)
  await app.register({ server })
  const active = await openWebSocket(port)
  active.on('pong', () => active.ping()).ping()
  const events = await request(port, { headers: { accept: 'text/event-stream' } })
  const closed = [early, active, events.resume()].map(waitForClose)
  await Promise.all([(await openSilent(server)).closed, app.close(), ...closed])
  expect([early.readyState, active.readyState]).toEqual([WebSocket.CLOSED, WebSocket.CLOSED])
})

test('cuts no busy keep-alive connection', async () => {
  const app = createApp()
  const server = createServer((_, response) => response.end('ok'))
  const port = await listen(server)
  await app.register({ server })
  const askUntilSentAway = async () => {
    const agent = new Agent({ keepAlive: true })
    for (;;) {
      const response = await request(port, { agent })
      const body = await text(response)
      if (response.headers.connection === 'close') return body
    }
  }
  const bodies = Promise.all([askUntilSentAway(), askUntilSentAway()])
  await once(server, 'request')
  await app.close()
  expect(await bodies).toEqual(['ok', 'ok'])
})

test('waits for a slow handler and for a slow reader', async () => {
  const app = createApp()
  const large = Buffer.alloc(32 << 20)
  const server = createServer(({ url }, response) => url === '/large' && response.end(large))
  const port = await listen(server)
  const slow = request(port)
  const [, response] = (await once(server, 'request')) as [unknown, ServerResponse]
  await app.register({ server })
  const unread = await request(port, { path: '/large' })
  const silent = await openSilent(server)
  const closed = app.close()
  await silent.closed
  response.end('late')
  expect([await text(await slow), (await buffer(unread)).length]).toEqual(['late', large.length])
  await closed
})

test('cuts an endless request at the time limit', async () => {
  const app = createApp(1_000)
  const server = createServer((_, response) => response.write('more follows'))
  const port = await listen(server)
  await app.register({ server })
  const body = text(await request(port)).catch((error) => error.code)
  await app.close()
  expect(await body).toBe('ECONNRESET')
})

test('leaves WebSockets to the option idle until it has settled', async () => {
  const [app, other] = [createApp(), createApp()]
  const [server, otherServer] = [createServer(), createServer()]
  const { clients } = new WebSocketServer({ server })
  const socket = await openWebSocket(await listen(server))
  await listen(otherServer)
  await other.register({ server: otherServer })
  await openSilent(otherServer)
  const idle = async () => {
    await other.close()
    for (const client of clients) client.close(1001)
  }
  await app.register({ server, idle })
  expect((await Promise.all([waitForClose(socket), app.close()]))[0]).toBe(1001)
})

test('waits for the response in another protocol than HTTP', async () => {
  const app = createApp()
  const asked = Promise.withResolvers<net.Socket>()
  const server = net.createServer((socket) => socket.on('data', () => asked.resolve(socket)))
  const client = net.connect(await listen(server), HOST)
  await app.register({ server })
  client.write('question')
  const socket = await asked.promise
  const silent = await openSilent(server)
  const closed = app.close()
  await silent.closed
  socket.end('answer')
  expect(await text(client)).toBe('answer')
  await closed
})

async function expectHttp2Drained(server: net.Server, protocol: string, options = {}) {
  const app = createApp()
  const url = `${protocol}://${HOST}:${await listen(server)}`
  expect((await app.register({ server })).instance.protocol).toBe(protocol)
  const idle = http2.connect(url, options)
  await once(server, 'session')
  const body = text(http2.connect(url, options).request())
  const [stream] = (await once(server, 'stream')) as [http2.ServerHttp2Stream]
  const silent = await openSilent(server)
  const closed = app.close()
  await Promise.all([waitForClose(idle), silent.closed])
  stream.end('late')
  expect(await body).toBe('late')
  await closed
}

test('ends HTTP/2 sessions after their streams', () =>
  expectHttp2Drained(http2.createServer(), 'http'))

testWithTools({ openssl }, 'registers servers with TLS as https, and drains them', async () => {
  const certificates = makeCertificates(openssl!)
  certificates.remove()
  const { cert, key } = certificates.server
  const tls = { cert: Buffer.from(cert), key: Buffer.from(key) }
  const ca = Buffer.from(certificates.ca.cert)
  await expectHttp2Drained(http2.createSecureServer(tls), 'https', { ca })

  const [app, server] = [createApp(), https.createServer(tls)]
  const port = await listen(server)
  expect((await app.register({ server })).instance.protocol).toBe('https')
  const responded = once(https.get({ host: HOST, port, ca }), 'response')
  const [, response] = await once(server, 'request')
  const silent = await openSilent(server)
  const closed = app.close()
  await silent.closed
  response.end('late')
  expect(await text((await responded)[0])).toBe('late')
  await closed
})

test('ends the connections of a Fastify server', async () => {
  const fastify = Fastify()
  await fastify.register(fastifyConclave, { coordinator: createApp(), register: false })
  new WebSocketServer({ server: fastify.server })
  const socket = await openWebSocket(
    Number(new URL(await fastify.listen({ host: HOST, port: 0 })).port),
  )
  await Promise.all([
    (await openSilent(fastify.server)).closed,
    waitForClose(socket),
    fastify.close(),
  ])
  expect(socket.readyState).toBe(WebSocket.CLOSED)
})
