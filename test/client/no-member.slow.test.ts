/** Errors for endpoints that are not members. They give the reason without terms from grpc-js. */

import { createServer as createHttp } from 'node:http'
import { createServer as createHttp2, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo, Server } from 'node:net'
import { afterEach, expect, test } from '@jest/globals'
import { type Client, connect } from '../../client/index.js'
import { expectFailure } from '../support/outcome.js'

const open: (() => void)[] = []
afterEach(() => {
  for (const close of open.splice(0)) close()
})

async function listening(server: Server): Promise<string> {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', () => resolve()))
  open.push(() => server.close())
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

function clientOf(endpoint: string, options: { pipeline?: 'off' } = {}): Client {
  const client = connect({ endpoints: endpoint, timeoutMs: 2_000, env: {}, ...options })
  open.push(() => client.close())
  return client
}

const webServer = () => listening(createHttp((_, response) => response.end('hello')))

/**
 * Starts a proxy whose members are down: it responds at once, before the client has ended its
 * request.
 */
function proxy(status: number): Promise<string> {
  const server = createHttp2()
  server.on('stream', (stream: ServerHttp2Stream) => {
    stream.on('error', () => {})
    // Read the request, because Node would otherwise reset a stream that the client has not ended.
    stream.resume()
    stream.respond({ ':status': status, 'content-type': 'text/html' })
    stream.end('<html>an error page, as proxies send them</html>')
  })
  return listening(server)
}

test.each([
  [
    'a web server',
    'unavailable',
    /does not speak HTTP\/2/,
    async () => `http://${await webServer()}`,
  ],
  ['a server without TLS', 'tls', /begins with http:/, async () => `https://${await webServer()}`],
  [
    'HTTP/2 without gRPC',
    'unavailable',
    /without a gRPC status/,
    async () => `http://${await proxy(200)}`,
  ],
  [
    'an error page',
    'unavailable',
    /HTTP status code 503/,
    async () => `http://${await proxy(503)}`,
  ],
  [
    'no server',
    'unavailable',
    /\(connection refused at 127\.0\.0\.1:1\)$/,
    async () => 'http://127.0.0.1:1',
  ],
])(
  '%s: pipelined and unary calls fail with a code and a reason',
  async (_name, code, reason, serve) => {
    const endpoint = await serve()
    for (const client of [clientOf(endpoint), clientOf(endpoint, { pipeline: 'off' })]) {
      const error = await expectFailure(client.kv.get('a'))
      expect(error.code).toBe(code)
      expect(error.message).toMatch(reason)
      expect(error.message).not.toMatch(/Resolution note|SSL routines|please report/)
    }
  },
)

test('the outcome of a write is unknown if the response is an error page', async () => {
  const client = clientOf(`http://${await proxy(200)}`, { pipeline: 'off' })
  expect(await expectFailure(client.kv.put('a', 'b'))).toMatchObject({
    code: 'outcome-unknown',
    outcomeUnknown: true,
  })
})

test('a watch that gets an error page instead of a stream reports the reason', async () => {
  const client = clientOf(`http://${await proxy(503)}`)
  const watcher = client.watch('a')
  watcher.created.catch(() => {})
  const error = await new Promise((resolve) => watcher.on('disconnected', resolve))
  expect(String(error)).toMatch(/HTTP status code 503/)
})

test('without a server, caches and lease renewals report the reason when they time out', async () => {
  const client = clientOf('http://127.0.0.1:1')
  const cache = client.cache('a/')
  const waits = [
    cache.ready({ timeoutMs: 500 }),
    cache.waitFor(7, { timeoutMs: 500 }),
    client.lease.keepAliveOnce(7n, { timeoutMs: 500 }),
  ]
  for (const error of await Promise.all(waits.map(expectFailure))) {
    expect(error).toMatchObject({ code: 'unavailable', cause: { code: 'unavailable' } })
    expect(error.message).toMatch(/connection refused at 127\.0\.0\.1:1/)
  }
})
