/**
 * Makes random calls with `Coordinator.fetch` and with the global `fetch`, and compares what the
 * server and the caller see. `FETCH_RUNS` sets their number.
 */

import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { gzipSync } from 'node:zlib'
import { expect, test } from '@jest/globals'
import type { Client } from '../../../client/index.js'
import { findFreePorts } from '../../../server/host/network/free-port.js'
import { cleanups } from '../../../test/support/cleanups.js'
import { useSingleMember } from '../../../test/support/client/use-single-member.js'
import { SeededRandom } from '../../../test/support/random.js'
import { Coordinator } from '../coordinator.js'

const RUNS = Number(process.env['FETCH_RUNS'] ?? 200)

let client: Client
useSingleMember((one) => {
  client = one
})

const received: unknown[] = []

/** Responds with the status and the location that the query asks for. */
async function respond(request: IncomingMessage, response: ServerResponse) {
  const { method, url = '', headers } = request
  // Without TLS, `fetch` sends this only to the loopback.
  delete headers['sec-fetch-mode']
  received.push({ method, url, headers: Object.entries(headers).sort(), body: await text(request) })
  const query = new URLSearchParams(url.split('?')[1])
  response.sendDate = false
  response.writeHead(Number(query.get('status') ?? 200), {
    location: (query.get('to') ?? '').replace('SELF', headers.host!),
    'set-cookie': ['a=1', 'b=2'],
    'content-encoding': 'gzip',
  })
  response.end(gzipSync('response'))
}

async function listen(): Promise<number> {
  const server = createServer(respond).listen(0, '127.0.0.1')
  cleanups.push(() => server.close().closeAllConnections())
  await once(server, 'listening')
  return (server.address() as AddressInfo).port
}

/** Makes the call of a seed, and changes its arguments right afterwards. */
async function call(send: typeof fetch, seed: number, host: string, locations: string[]) {
  const random = new SeededRandom(seed)
  const status = random.pick([200, 200, 204, 301, 302, 303, 307, 308, 404, 500])
  const path = random.pick(['', '/', '//a', '/ä b/../c', '/%2F'])
  const query = random.chance(0.9) ? `status=${status}&to=${random.pick(locations)}` : ''
  const url = new URL(`http://${host}${path}?${query}${random.pick(['', '#part'])}`)
  const fields = {
    'X-Tenant': 'a',
    authorization: 'secret',
    ...(random.chance(0.2) && { host: 'x' }),
  }
  const headers = new Headers(fields)
  const [bytes, params, form] = [Buffer.from('bytes'), new URLSearchParams('a=ü'), new FormData()]
  form.set('file', new Blob(['content']), 'a.txt')
  const blob = new Blob(['blob'], { type: 'a/b' })
  const streams = [blob.stream(), Readable.from([Buffer.from('a'), Buffer.from('b')])]
  const method = random.pick(['GET', 'HEAD', 'OPTIONS', 'POST', 'post', 'PUT', 'PATCH', 'DELETE'])
  const hasBody = random.chance(/GET|HEAD/.test(method) ? 0.05 : 0.8)
  // For other methods, `app.fetch` follows a redirect only on request.
  const usual = /GET|HEAD|OPTIONS/.test(method) ? undefined : 'follow'
  const init = {
    method,
    headers: random.pick([fields, headers, [...headers, ['x-tenant', 'b']], undefined]),
    body: hasBody ? random.pick(['', 'ü', bytes, params, form, blob, ...streams]) : null,
    duplex: 'half',
    redirect: random.pick([usual, 'follow', 'follow', 'manual', 'error']),
    cache: random.pick([undefined, 'no-store']),
    referrer: random.pick([undefined, `http://${host}/from`]),
    referrerPolicy: random.pick(['unsafe-url', 'no-referrer']),
    signal: random.chance(0.05) ? AbortSignal.abort() : undefined,
  } as RequestInit
  const response = random.pick([
    () => send(url, init),
    () => send(url.href, Object.create(init)),
    () => send(new Request(url, init)),
    () => send(new Request(url, init), { headers }),
    () => send(url.href, new Request(url, init)),
  ])()
  for (const changed of [headers, params, form]) changed.set('x-tenant', 'late')
  fields['X-Tenant'] = 'late'
  init.method = 'LATE'
  url.pathname = '/late'
  bytes.fill(0)
  return response
}

/** Returns what both sides have seen, without the host and the random boundaries of forms. */
async function observe(response: Promise<Response>, host: string): Promise<unknown> {
  const describe = async (one: Response) => {
    const { status, statusText, url, redirected, type, headers } = one
    return {
      status,
      statusText,
      url,
      redirected,
      type,
      headers: [...headers],
      body: await one.text(),
    }
  }
  const result = await response.then(describe).catch((error) => [`${error}`, `${error.cause}`])
  const seen = JSON.stringify({ result, requests: received.splice(0) })
  return JSON.parse(seen.replaceAll(host, 'HOST').replace(/formdata-undici-\d+/g, 'BOUNDARY'))
}

test('the server and the caller see the same as with the global fetch', async () => {
  const [port, otherPort, [closedPort]] = [await listen(), await listen(), await findFreePorts(1)]
  const app = new Coordinator({ service: 'orders', client })
  cleanups.push(() => app.close())
  const register = (id: string, at: unknown) =>
    client.kv.put(`conclave/services/billing/${id}`, JSON.stringify({ Addr: `127.0.0.1:${at}` }))
  await register('live', port)
  const others = [otherPort, closedPort].map((other) => `http://127.0.0.1:${other}/`)
  const locations = ['/next', 'http://SELF/next', ...others]
  for (let seed = 0; seed < RUNS; seed++) {
    // A new instance is not ejected, so about half of the calls are refused at first.
    await register(`dead-${seed}`, closedPort)
    const run = async (send: typeof fetch, host: string) => ({
      seed,
      seen: await observe(call(send, seed, host, locations), host),
    })
    expect(await run(app.fetch.bind(app), 'billing')).toEqual(await run(fetch, `127.0.0.1:${port}`))
    await client.kv.delete(`conclave/services/billing/dead-${seed}`)
  }
}, 100_000)

test('works with the fetch of Next.js, which drops the dispatcher of a Request', async () => {
  const app = new Coordinator({ service: 'orders', client })
  cleanups.push(() => app.close())
  const host = `127.0.0.1:${await listen()}`
  await client.kv.put('conclave/services/wrapped/live', JSON.stringify({ Addr: host }))
  const [original, mark] = [fetch, Symbol.for('next-patch')]
  const wrapper: typeof fetch = (input, init) =>
    input instanceof Request ? Promise.reject(new Error('no dispatcher')) : original(input, init)
  Object.assign(globalThis, { fetch: wrapper, [mark]: true })
  cleanups.push(() => Object.assign(globalThis, { fetch: original, [mark]: false }))
  const init = {
    method: 'PUT',
    body: 'ü',
    headers: { 'x-tenant': 'a' },
    cache: 'no-store',
  } as const
  const run = (send: typeof fetch, to: string) =>
    observe(send(new Request(`http://${to}/?status=307&to=/next`, init)), to)
  expect(await run(app.fetch, 'wrapped')).toEqual(await run(original, host))
})
