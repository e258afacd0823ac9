/** The JSON gateway with slow clients and large input, on real sockets and a virtual clock. */

import { once } from 'node:events'
import { request as requestHttp1 } from 'node:http'
import { connect as connectHttp2 } from 'node:http2'
import { type AddressInfo, connect, createServer } from 'node:net'
import { PassThrough, type Readable, type Writable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { describe, expect, test } from '@jest/globals'
import { type Route, streaming, unary } from '../../../client/host/calls/service.js'
import type { Clock } from '../../../client/host/clock.js'
import { silentLog } from '../../../client/host/log.js'
import { Auth, KV, Lease, Maintenance } from '../../../client/wire/methods.js'
import { Http1Server } from '../../../server/host/http2/server/http1-server.js'
import { Http2Listener } from '../../../server/host/http2/server/listener.js'
import { createGateway } from '../../../server/http/gateway/gateway.js'
import { WRITE_TIMEOUT_MS } from '../../../server/http/gateway/json-responder.js'
import { MESSAGE_TIMEOUT_MS, RequestReader } from '../../../server/http/gateway/request-reader.js'
import { createRouter } from '../../../server/http/router.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { afterTest, describeTls } from '../../support/tools/tls-setup.js'
import { openWebSocket } from './clients.js'

const MIB = 1024 * 1024
const put = unary(KV.put, () => ({}))
const echo = streaming(Lease.leaseKeepAlive, (stream) =>
  stream.receive({ message: ({ ID }) => stream.send({ ID }), end: () => stream.end(), close() {} }),
)

/** Creates a clock whose timers fire only on request. */
function createManualClock() {
  const timers = new Map<() => void, number>()
  const clock: Clock = {
    now: () => 0,
    wall: () => 0,
    soon: (run) => void setImmediate(run),
    after(ms, run) {
      timers.set(run, ms)
      return { cancel: () => void timers.delete(run) }
    },
  }
  const fire = (ms: number) =>
    waitFor(`a timer of ${ms} ms`, () => {
      const [run] = [...timers].find(([, delayMs]) => delayMs === ms) ?? []
      run?.()
      return run !== undefined
    })
  return { clock, timers, fire }
}

describeTls('the JSON gateway', (certificates) => {
  async function listen(...routes: Route[]) {
    const { clock, ...time } = createManualClock()
    const handle = createGateway(
      routes,
      { maxRequestBytes: MIB / 2, cors: [] },
      { clock, log: silentLog },
    )
    const http = createRouter([{ path: '/', handle }], silentLog)
    const tls = { certificate: certificates.server }
    const listening = await new Http2Listener().listen(
      { url: 'https://127.0.0.1:0', allowsPlainText: true, requestBytesMax: MIB, tls, http },
      [],
    )
    afterTest(() => listening.close(0))
    return { url: listening.url.replace('https', 'http'), ...time }
  }

  /** Starts a request. Destroying `body` disconnects. */
  async function open(
    protocol: string,
    url: string,
    path: string,
    headers = {},
  ): Promise<{ body: Writable; response: Readable }> {
    const response = new PassThrough()
    if (protocol === 'WebSocket') {
      const { socket } = await openWebSocket(url + path, [], { headers })
      socket.on('message', (bytes) => response.write(`${bytes}\n`) || socket.pause())
      socket.on('close', () => response.end())
      response.on('drain', () => socket.resume())
      const body = new PassThrough().on('data', (bytes) => socket.send(bytes))
      return { body: body.on('close', () => socket.terminate()), response }
    }
    const forward = (source: Readable) => source.on('error', () => response.end()).pipe(response)
    if (protocol === 'HTTP/1')
      return {
        body: requestHttp1(url + path, { method: 'POST', headers }, forward).on('error', () =>
          response.end(),
        ),
        response,
      }
    const session = connectHttp2(url.replace('http', 'https'), {
      ca: Buffer.from(certificates.ca.cert),
    })
    afterTest(() => session.destroy())
    const body = session.request({ ':method': 'POST', ':path': path, ...headers })
    forward(body.on('aborted', () => body.destroy(new Error('reset by the server'))))
    return { body, response }
  }

  describe.each(['HTTP/1', 'HTTP/2', 'WebSocket'])('over %s', (protocol) => {
    test('gives up on a body that does not arrive', async () => {
      const { url, fire } = await listen(put)
      const { body, response } = await open(protocol, url, '/v3/kv/put')
      body.write('{"key":')
      await fire(MESSAGE_TIMEOUT_MS)
      expect(await text(response)).toContain('did not arrive completely within 30 s')
    })

    test('lets a stream wait between messages, but not within one', async () => {
      const { url, fire, timers } = await listen(echo)
      const { body, response } = await open(protocol, url, '/v3/lease/keepalive')
      body.write('{"ID":1}\n')
      await once(response, 'readable')
      expect(timers.size).toBe(0)
      body.write('{"ID":2}{')
      await fire(MESSAGE_TIMEOUT_MS)
      expect(await text(response)).toMatch(/^.*"1"}}\n.*"2"}}\n{"error":{"code":4,.*\n$/)
    })

    test.each(['disconnect', 'Grpc-Timeout'])('cancels a call after a %s', async (cause) => {
      let signal: AbortSignal | undefined
      const { url, fire } = await listen(
        unary(KV.put, (_, context) => {
          signal = context.signal
          return new Promise(() => {})
        }),
      )
      const { body, response } = await open(protocol, url, '/v3/kv/put', { 'grpc-timeout': '7S' })
      body.write('{}')
      await waitFor('the call', () => signal?.aborted === false)
      if (cause === 'disconnect') body.destroy()
      else {
        await fire(7000)
        expect(await text(response)).toContain('{"code":4,"message":"context deadline exceeded"}')
      }
      await waitFor('the abort', () => signal!.aborted)
    })

    test('sends no faster than the client reads', async () => {
      const count = 256
      const blob = Buffer.alloc(MIB / 8)
      let sent = 0
      const snapshot = streaming(Maintenance.snapshot, (stream) => {
        const send = () => {
          while (sent++ < count) if (!stream.send({ blob })) return
          stream.end()
        }
        stream.receive({ message: send, drain: send, close() {} })
      })
      const { url } = await listen(snapshot)
      const { body, response } = await open(protocol, url, '/v3/maintenance/snapshot')
      body.write('{}')
      await once(response, 'readable')
      // Enough turns of the event loop for a server that ignores the client to send everything.
      for (let i = 0; i < 8 * count; i++) await new Promise(setImmediate)
      expect(sent).toBeLessThan(count)
      let bytes = 0
      for await (const part of response) bytes += part.length
      expect(bytes).toBe(count * `{"result":{"blob":"${blob.toString('base64')}"}}\n`.length)
    }, 60_000)

    test('disconnects a client that does not read a large response', async () => {
      const kvs = Array(24).fill({ value: Buffer.alloc(MIB) })
      const { url, fire, timers } = await listen(unary(KV.range, () => ({ kvs, count: 24 })))
      const { body, response } = await open(protocol, url, '/v3/kv/range')
      body.write('{}')
      await fire(WRITE_TIMEOUT_MS)
      await waitFor('the end of the call', () => timers.size === 0)
      expect((await text(response)).includes('"count"')).toBe(false)
    })
  })

  test('rejects huge and deeply nested JSON', async () => {
    const { url } = await listen(
      put,
      echo,
      unary(KV.txn, () => ({})),
    )
    const post = async (path: string, body: string | Buffer) => {
      const response = await fetch(`${url}/v3/${path}`, { method: 'POST', body })
      return `${response.status} ${await response.text()}`
    }
    const nest = (depth: number) =>
      `${'{"success":[{"request_txn":'.repeat(depth)}{}${'}]}'.repeat(depth)}`
    expect(await post('kv/put', `{"x":"${'a'.repeat(8 * MIB)}"}`)).toMatch(
      /^429.*2097152 bytes of JSON/,
    )
    expect(await post('kv/put', `{"key":"${'a'.repeat(1.5 * MIB)}"}`)).toMatch(
      /^429.*larger than max/,
    )
    expect(await post('kv/put', '{"x":'.repeat(100_000))).toMatch(/^400.*max depth/)
    expect(await post('kv/put', '{"lease":1e999999999}')).toMatch(/^400.*invalid value/)
    expect(await post('kv/txn', nest(501))).toMatch(/^400.*recursion depth/)
    expect(await post('kv/txn', nest(500))).toBe('200 {}')
    expect(await post('lease/keepalive', 'x')).toMatch(/^400 {"error":{"code":3/)
    for (const body of [
      '\ufeff{}',
      Buffer.from('\ufeff{}', 'utf16le'),
      Buffer.from('{}', 'utf16le'),
    ])
      expect(await post('kv/put', body)).toMatch(/^400.*send UTF-8 without a byte order mark/)
    const { socket, closed } = await openWebSocket(`${url}/v3/kv/put`)
    socket.send(Buffer.alloc(3 * MIB))
    expect(await closed).toBe(1009)
  })

  test('limits the total size of incomplete requests', async () => {
    const { clock } = createManualClock()
    const limits = { messageBytesMax: MIB, jsonBytesMax: MIB, freeBytes: 100_000 }
    const read = (input: PassThrough) =>
      new RequestReader(input, limits, clock).readSingle(KV.put.request)
    const start = '{'.padEnd(100_000)
    const slow = new PassThrough()
    slow.write(start)
    const first = read(slow)
    await waitFor('the first request', () => limits.freeBytes === 0)
    await expect(read(new PassThrough().end(start))).rejects.toThrow('too many large requests')
    await expect(read(new PassThrough().end('{"lease":1}'))).resolves.toMatchObject({ lease: 1n })
    slow.end()
    await expect(first).rejects.toThrow('unexpected EOF')
    expect(limits.freeBytes).toBe(100_000)
  })

  test('answers pings and pipelined requests', async () => {
    const { url } = await listen(echo)
    const webSocket = await openWebSocket(`${url}/v3/lease/keepalive`)
    for (const payload of ['', '', 'a']) {
      webSocket.socket.ping(payload)
      expect(String(await once(webSocket.socket, 'pong'))).toBe(payload)
    }
    const socket = connect(Number(new URL(url).port), '127.0.0.1')
    const head = 'POST /v3/lease/keepalive HTTP/1.1\r\nHost: a\r\nContent-Length: 8\r\n'
    socket.write(`${head}\r\n{"ID":1}${head}Connection: close\r\n\r\n{"ID":2}`)
    expect(await text(socket)).toMatch(/"ID":"1".*"ID":"2"/s)
  })

  test('does not repeat an invalid password in its error', async () => {
    const { url } = await listen(unary(Auth.authenticate, () => ({})))
    const response = await fetch(`${url}/v3/auth/authenticate`, {
      method: 'POST',
      body: '{"password":4711}',
    })
    expect(await response.text()).toContain('field password: (not shown)"')
  })

  test.each([
    ['headers', 'GET / HTTP/1.1\r\nHost: a', '408'],
    ['unread body', 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n', '404'],
  ])('closes a connection that never finishes its %s', async (_, start, status) => {
    const http1 = new Http1Server(createRouter([], silentLog), 500)
    const caller = { peer: '', isSecure: false, commonName: undefined }
    const server = createServer((socket) => http1.accept(socket, caller)).listen(0, '127.0.0.1')
    afterTest(() => [http1.close(), server.close()])
    await once(server, 'listening')
    const socket = connect((server.address() as AddressInfo).port, '127.0.0.1')
    socket.write(start)
    expect(await text(socket)).toContain(`HTTP/1.1 ${status}`)
  })
})
