/** What `Coordinator.fetch` and the dispatcher have in common: names, TLS and silent instances. */

import { once } from 'node:events'
import { createServer, type RequestListener, type ServerResponse } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import { type AddressInfo, createServer as createTcpServer, type Server } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { beforeEach, describe, expect, jest, test } from '@jest/globals'
import { Agent, MockAgent, request } from 'undici'
import type { Client } from '../../client/index.js'
import { cleanups } from '../../test/support/cleanups.js'
import { useSingleMember } from '../../test/support/client/use-single-member.js'
import { describeTls } from '../../test/support/tools/tls-setup.js'
import { Coordinator, Registry } from '../index.js'
import { listAddressings } from '../registry/host/http-addressing.js'
import { createInstance } from '../registry/instance.js'
import { registryDispatcher } from './undici/undici-dispatcher.js'

let client: Client
let checks = 0
let onCheck = () => {}
useSingleMember((one) => {
  client = one
})

// Speeds up the checks for silence, which count calls and not time.
beforeEach(() => {
  const after = client.clock.after.bind(client.clock)
  const spy = jest.spyOn(client.clock, 'after').mockImplementation((ms, run) => {
    if (ms !== 250) return after(ms, run)
    return after(5, () => {
      run()
      if (--checks === 0) onCheck()
    })
  })
  cleanups.push(() => spy.mockRestore())
})

function waitForChecks(count: number): Promise<void> {
  checks = count
  return new Promise((resolve) => {
    onCheck = resolve
  })
}

async function serve(id: string, server: Server, protocol = 'http', name = 'billing') {
  server.on('connection', (socket) => cleanups.push(() => socket.destroy()))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  cleanups.push(() => server.close())
  const Addr = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const key = `conclave/services/${name}/${id}`
  const put = (status: string) => client.kv.put(key, JSON.stringify({ Addr, protocol, status }))
  await put('up')
  return { server, address: Addr, put, remove: () => client.kv.delete(key) }
}

const respondWith = (text: string) => createServer((_, response) => response.end(text))

/** Like a frozen process, the server accepts connections and never closes one. */
function createFrozenServer(firstResponse = '') {
  const server = createTcpServer({ allowHalfOpen: true }, (socket) =>
    socket
      .on('error', () => {})
      .once('data', () => socket.write(firstResponse, () => server.emit('request'))),
  )
  return server
}

function createApp(): Coordinator {
  const app = new Coordinator({ service: 'orders', client, closeTimeoutMs: 400 })
  cleanups.push(() => app.close())
  return app
}

type Ask = (options?: { method?: string; headers?: Record<string, string> }) => Promise<string>

function openFetch(agent?: Agent): Ask {
  const [app, dispatcher] = [createApp(), agent as never]
  return async (options) => (await app.fetch('http://billing', { ...options, dispatcher })).text()
}

function openDispatcher(agent?: Agent): Ask {
  const dispatcher = registryDispatcher(
    new Registry(client, 'conclave/services'),
    agent && { agent },
  )
  cleanups.push(() => dispatcher.destroy())
  return async (options) =>
    (await request('http://billing.conclave', { ...options, dispatcher })).body.text()
}

describe.each([
  ['fetch', openFetch, 'billing'],
  ['the dispatcher', openDispatcher, 'billing.conclave'],
] as const)('%s', (_, open, host) => {
  /** Returns once the server has a request. Its result is the text or the error. */
  async function send(server: Server, method: string) {
    const result = open()({ method }).catch((error) => error.cause ?? error)
    const [, response] = await once(server, 'request')
    return { result, response: response as ServerResponse }
  }

  test('sends the requested host, and the headers as they were during the call', async () => {
    await serve(
      'a',
      createServer(({ headers }, reply) => reply.end(`${headers.from}@${headers.host}`)),
    )
    const [ask, headers] = [open(), { from: '' }]
    const texts = ['a', 'b'].map((from) => ask({ headers: Object.assign(headers, { from }) }))
    expect(await Promise.all(texts)).toEqual([`a@${host}`, `b@${host}`])
  })

  test.each([
    ['a GET goes to another instance', 'GET', 'http', '', 'b'],
    ['a connection attempt goes to another instance', 'POST', 'https', '', 'b'],
    ['a POST fails', 'POST', 'http', '', expect.objectContaining({ outcomeUnknown: true })],
    [
      'a body fails',
      'POST',
      'http',
      'HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\na',
      expect.objectContaining({ message: expect.stringMatching(/terminated|stopped responding/) }),
    ],
  ])(
    'when the lease of a frozen instance ends, %s',
    async (_, method, protocol, sent, expected) => {
      const frozen = await serve('a', createFrozenServer(sent), protocol)
      const { result } = await send(frozen.server, method)
      await serve('b', respondWith('b'))
      await frozen.remove()
      expect(await result).toEqual(expected)
    },
  )

  test.each(['up', 'down'])(
    'gives up on the only instance if it freezes while %s',
    async (status) => {
      const frozen = await serve('a', createFrozenServer())
      const { result } = await send(frozen.server, 'GET')
      await frozen.put(status)
      await frozen.remove()
      expect(`${await result}`).toMatch(/'a' of the service 'billing' at .* has stopped responding/)
    },
  )

  test.each([
    ['GET', 'is closing'],
    ['POST', 'is closing'],
    ['POST', 'has only lost its lease'],
  ])('a slow %s completes on an instance that %s', async (method, state) => {
    const slow = await serve('a', createServer())
    const { result, response } = await send(slow.server, method)
    await serve('b', respondWith('b'))
    if (state === 'is closing') await slow.put('down').then(() => slow.server.close())
    await slow.remove()
    await Promise.race([result, waitForChecks(50)])
    response.end('a')
    expect(await result).toBe('a')
  })

  describeTls('with TLS', (certificates) => {
    const echo: RequestListener = (incoming, reply) => {
      reply.write(`${(incoming.socket as TLSSocket).servername}`)
      incoming.pipe(reply)
    }
    test.each([
      [`DNS:${host},IP:127.0.0.1`, `${host} body`],
      ['DNS:billing', 'billing body'],
      ['IP:127.0.0.1', 'false body'],
      ['DNS:other', 'ERR_TLS_CERT_ALTNAME_INVALID'],
    ])('a certificate for %s gives: %s', async (names, expected) => {
      const { cert, key } = certificates.issue('instance', names)
      await serve('a', createHttpsServer({ cert: `${cert}`, key: `${key}` }, echo), 'https')
      const ask = open(new Agent({ connect: { ca: `${certificates.ca.cert}` } }))
      const options = { method: 'POST', body: ' body' }
      const post = () => ask(options).catch((error) => (error.cause ?? error).code)
      expect([...(await Promise.all([post(), post()])), await post()]).toEqual(
        Array(3).fill(expected),
      )
    })
  })
})

describe('fetch', () => {
  const redirectTo = (location: string) =>
    createServer(({ url }, reply) =>
      reply.writeHead(url === '/' ? 303 : 200, { location }).end(location),
    )

  test('follows a redirect on the same instance, and for a POST only on request', async () => {
    for (const id of ['a', 'b']) await serve(id, redirectTo(`/${id}`))
    const app = createApp()
    const response = await app.fetch('http://billing')
    expect(response.url).toBe(`http://billing${await response.text()}`)
    for (const options of [{ method: 'POST' }, { method: 'POST', redirect: undefined }])
      expect((await app.fetch('http://billing', options)).status).toBe(303)
  })

  test('follows a redirect to another service', async () => {
    await serve('a', redirectTo('http://localhost/'))
    await serve('a', respondWith('other'), 'http', 'localhost')
    expect(await openFetch()()).toBe('other')
  })

  test("works with undici's mocks", async () => {
    const [{ address }, mock] = [await serve('a', respondWith('real')), new MockAgent()]
    const post = { method: 'POST', body: '7' }
    mock
      .get(`http://${address}`)
      .intercept({ path: '/', ...post })
      .reply(200, 'mock')
    expect(await openFetch(mock as never)(post)).toBe('mock')
  })
})

test('a host name with a standard port stays the Host', () => {
  const instance = createInstance({ name: 'billing', address: 'a.example', port: 80 }, () => 'a')
  const [first] = listAddressings({ method: 'GET' }, instance, 'billing')
  expect(first).toEqual({ method: 'GET', origin: 'http://a.example:80' })
})
