/** HTTP on each kind of listener, and who may use it. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from '@jest/globals'
import { GATEWAY_METHODS } from '../../../server/api/rpc-table.js'
import type { ServerOptions } from '../../../server/index.js'
import {
  canWrite,
  clientFiles,
  describeTls,
  openChannel,
  startMember,
} from '../../support/tools/tls-setup.js'
import { curl, curlPath, curlStream, openWebSocket } from './clients.js'

const HTTP = 'http://127.0.0.1:0'
const HTTPS = 'https://127.0.0.1:0'
const KEY = '{"key":"YQ=="}'
const WATCH = `{"create_request":${KEY}}`
const ROOT = '{"name":"root","password":"p","user":"root","role":"root"}'
const NO_USER = 'etcdserver: user name is empty'
const OTHER_ORIGIN = 'https://other.example'

const startGateway = (options: ServerOptions) =>
  startMember({ ...options, enableGrpcGateway: true })

/** Enables authentication, and returns a token of root. */
async function enableAuth(url: string, ...args: string[]): Promise<string> {
  for (const path of ['user/add', 'role/add', 'user/grant', 'enable'])
    expect((await curl(`${url}/v3/auth/${path}`, '-d', ROOT, ...args)).status).toBe(200)
  return JSON.parse((await curl(`${url}/v3/auth/authenticate`, '-d', ROOT, ...args)).body).token
}

describeTls(
  'HTTP',
  (certificates) => {
    const tls = clientFiles(certificates.server)
    const trust = ['--cacert', certificates.ca.certFile]
    const ca = Buffer.from(certificates.ca.cert)

    test.each([
      [HTTPS, '--http2', 'http/2'],
      [HTTPS, '--http1.1', 'http/1.1'],
      [HTTP, '--http2', 'http/1.1'],
    ])('on %s with curl %s carries large values', async (listenUrl, flag, protocol) => {
      const { url } = await startGateway({ ...tls, listenClientUrls: [listenUrl] })
      const args = [...trust, flag]
      expect(await curl(`${url}/health`, ...args)).toMatchObject({ protocol, status: 200 })
      const watch = curlStream(`${url}/v3/watch`, '-d', WATCH, ...args)
      await watch.next()
      const value = Buffer.alloc(1_500_000, 'seven b').toString('base64')
      const file = join(certificates.directory, 'put.json')
      writeFileSync(file, JSON.stringify({ key: 'YQ==', value }))
      expect((await curl(`${url}/v3/kv/put`, '-d', `@${file}`, ...args)).status).toBe(200)
      const { body } = await curl(`${url}/v3/kv/range`, '-d', KEY, ...args)
      expect(JSON.parse(body).kvs[0].value === value).toBe(true)
      expect(JSON.parse(await watch.next()).result.events[0].kv.value === value).toBe(true)
      watch.close()
      writeFileSync(file, JSON.stringify({ value: value.repeat(8) }))
      expect((await curl(`${url}/v3/kv/put`, '-d', `@${file}`, ...args)).status).toBe(429)
    })

    test('returns a range of many keys', async () => {
      const { url } = await startGateway({ listenClientUrls: [HTTP], maxTxnOps: 5000 })
      const keys = Array.from({ length: 5000 }, (_, i) => btoa(`${10_000 + i}`))
      const body = JSON.stringify({ success: keys.map((key) => ({ request_put: { key } })) })
      await (await fetch(`${url}/v3/kv/txn`, { method: 'POST', body })).text()
      const range = await curl(`${url}/v3/kv/range`, '-d', '{"key":"AA==","range_end":"AA=="}')
      expect(JSON.parse(range.body)).toMatchObject({
        kvs: keys.map((key) => ({ key })),
        count: '5000',
      })
    })

    test.each([HTTP, HTTPS])('moves to its own listeners on %s', async (listenUrl) => {
      const { server, url } = await startGateway({
        ...tls,
        listenClientUrls: ['http://localhost:0'],
        listenClientHttpUrls: [listenUrl],
        listenMetricsUrls: [listenUrl],
      })
      const urls = [url, server.clientHttpUrls[0]!, server.metricsUrls[0]!]
      const probe = async (base: string) => [
        (await curl(`${base}/health`, ...trust)).status,
        (await curl(`${base}/v3/kv/put`, '-d', KEY, ...trust)).status,
        await canWrite(openChannel(base, { ca })),
      ]
      expect(await Promise.all(urls.map(probe))).toEqual([
        [501, 501, true],
        [200, 200, false],
        [200, 404, false],
      ])
      await server.stop()
      for (const base of urls) await expect(curl(base)).rejects.toThrow('Failed to connect')
    })

    test('has no gateway in an embedded server, unless its program asks for one', async () => {
      const { url } = await startMember({ listenClientUrls: [HTTP] })
      expect((await curl(`${url}/v3/kv/put`, '-d', KEY)).status).toBe(404)
    })

    test('rejects unknown host names on every route', async () => {
      const { server, url } = await startGateway({
        ...tls,
        listenClientUrls: [HTTP, HTTPS],
        listenMetricsUrls: [HTTP],
        hostWhitelist: ['known.example', '::1'],
      })
      for (const path of ['/health', '/version', '/metrics', '/v3/kv/put', '/v3beta/kv/put', '/x'])
        expect((await curl(url + path)).status).toBe(421)
      expect((await curl(`${server.metricsUrls[0]}/health`)).status).toBe(421)
      await expect(openWebSocket(`${url}/v3/watch`)).rejects.toThrow('421')
      for (const host of ['known.example', 'known.example:1', '[::1]:1'])
        expect((await curl(`${url}/version`, '-H', `Host: ${host}`)).status).toBe(200)
      expect((await curl(`${server.clientUrls[1]}/version`, ...trust)).status).toBe(200)
    })

    test('rejects writes and WebSockets from other origins', async () => {
      const listed = 'https://app.example'
      const { url } = await startGateway({ listenClientUrls: [HTTP], cors: [listed] })
      const send = async (method: string, origin: string) => {
        const { status, headers } = await curl(
          `${url}/v3/kv/put`,
          '-X',
          method,
          '-d',
          KEY,
          '-H',
          `Origin: ${origin}`,
        )
        return [status, headers['access-control-allow-origin']]
      }
      expect(await send('OPTIONS', listed)).toEqual([200, listed])
      expect(await send('OPTIONS', OTHER_ORIGIN)).toEqual([403, undefined])
      expect(await send('POST', OTHER_ORIGIN)).toEqual([403, undefined])
      await expect(openWebSocket(`${url}/v3/watch`, [], { origin: OTHER_ORIGIN })).rejects.toThrow(
        '403',
      )
      expect((await curl(`${url}/v3/kv/range`, '-d', KEY)).body).not.toContain('kvs')
      expect(await send('POST', listed)).toEqual([200, listed])
      expect(await send('POST', url)).toEqual([200, undefined])
    })

    test('needs a token on every path of the gateway but those for logging in', async () => {
      const { url } = await startGateway({ listenClientUrls: [HTTP], bcryptCost: 4 })
      await curl(`${url}/v3/election/campaign`, '-d', '{"name":"root"}')
      await enableAuth(url)
      const body = '{"key":"YQ==","name":"root","password":"p","TTL":9,"compare":[{"key":"YQ=="}]}'
      const served: string[] = []
      for (const path of [...GATEWAY_METHODS.keys()].filter((each) => each !== '/v3/watch')) {
        const response = await fetch(url + path, { method: 'POST', body })
        // Like etcd, Observe ends without a message or an error if its caller may not read.
        if ((await response.text()) !== '' && response.ok) served.push(path)
      }
      expect(served).toEqual(['/v3/auth/status', '/v3/auth/authenticate'])
    })

    test('takes the token of a WebSocket from a header, the subprotocol or a cookie', async () => {
      const { url } = await startGateway({ listenClientUrls: [HTTP], bcryptCost: 4, cors: ['*'] })
      const token = await enableAuth(url)
      const watch = async (protocols: string[], headers = {}) => {
        const { socket, next } = await openWebSocket(`${url}/v3/watch`, protocols, { headers })
        socket.send(WATCH)
        return JSON.parse(await next()).result.cancel_reason
      }
      const cookie = `a=b; token=${token}`
      expect(await watch([])).toContain(NO_USER)
      expect(await watch(['Bearer', token])).toBeUndefined()
      expect(await watch([], { authorization: token })).toBeUndefined()
      expect(await watch([], { 'grpc-metadata-token': token })).toBeUndefined()
      expect(await watch([], { cookie })).toBeUndefined()
      expect(await watch([], { cookie, origin: OTHER_ORIGIN })).toContain(NO_USER)
    })

    test.each(['--http2', '--http1.1'])(
      "uses the caller's certificate, never the server's (%s)",
      async (flag) => {
        const root = certificates.issue('root')
        const { server, url } = await startGateway({
          ...clientFiles(root),
          listenClientUrls: [HTTP, HTTPS],
          listenMetricsUrls: [HTTPS],
          trustedCaFile: certificates.ca.certFile,
          clientCertAuth: true,
          bcryptCost: 4,
          cors: ['*'],
        })
        await enableAuth(url)
        const put = ({ certFile, keyFile }: typeof root, ...args: string[]) =>
          curl(
            `${server.clientUrls[1]}/v3/kv/put`,
            '-d',
            KEY,
            '--cert',
            certFile,
            '--key',
            keyFile,
            flag,
            ...trust,
            ...args,
          )
        expect((await put(root)).status).toBe(200)
        expect((await put(certificates.client)).status).toBe(403)
        expect((await put(root, '-H', `Origin: ${OTHER_ORIGIN}`)).body).toContain(NO_USER)
        expect((await curl(`${url}/v3/kv/put`, '-d', KEY)).body).toContain(NO_USER)
        await expect(curl(`${server.metricsUrls[0]}/health`, ...trust)).rejects.toThrow()
      },
    )

    test('ends open streams with an error when the server stops', async () => {
      const { server, url } = await startGateway(tls)
      const webSocket = await openWebSocket(`${url}/v3/watch`, [], { ca })
      webSocket.socket.send(WATCH)
      const curls = ['--http2', '--http1.1'].map((flag) =>
        curlStream(`${url}/v3/watch`, '-d', WATCH, flag, ...trust),
      )
      for (const stream of [webSocket, ...curls]) await stream.next()
      await server.stop()
      for (const stream of [webSocket, ...curls])
        expect(await stream.next()).toBe(
          '{"error":{"code":14,"message":"etcdserver: server stopped"}}',
        )
      expect(await webSocket.closed).toBe(1000)
    })
  },
  { curl: curlPath },
)
