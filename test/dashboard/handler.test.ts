/** The request handler without a browser: its options, guards, limits, and bad requests. */

import { once } from 'node:events'
import { connect as connectSocket } from 'node:net'
import { describe, expect, test } from '@jest/globals'
import { SESSION_HEADER } from '../../dashboard/api/protocol.js'
import { ACTIONS, QUERIES } from '../../dashboard/api/table.js'
import { createDashboard, type DashboardOptions } from '../../dashboard/index.js'
import { Queue } from '../../recipes/index.js'
import { cleanups } from '../support/cleanups.js'
import { listen } from '../support/dashboard/listen.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { connectTo, startMember } from '../support/processes/tool-commands.js'
import { addUsers, call } from './call.js'

const ROOT = { username: 'root', password: 'root-pw' }

async function start(options: Partial<DashboardOptions> = {}) {
  const member = await startMember()
  const dashboard = createDashboard({ client: member.client, allowAnonymous: true, ...options })
  cleanups.push(() => dashboard.close())
  const seen = { requests: 0 }
  const url = await listen((request, response) => {
    seen.requests++
    dashboard(request, response)
  })
  return { ...member, endpoint: member.url, url, dashboard, seen }
}

/** Starts a cluster with users, and a dashboard whose own client is `root`. */
async function startWithLogin(options: Partial<DashboardOptions> = {}) {
  const { client, url: endpoint } = await startMember({ bcryptCost: 4 })
  await addUsers(client)
  const root = connectTo(endpoint, { auth: ROOT })
  const clients: (typeof client)[] = []
  const dashboard = createDashboard({
    client: root,
    login: (auth) => clients[clients.push(connectTo(endpoint, { auth })) - 1]!,
    ...options,
  })
  const url = await listen(dashboard)
  const logIn = (body: object) => call(`${url}api/logIn`, { body })
  return { url, root, anonymous: client, clients, dashboard, logIn }
}

/** Opens a connection that sends text and never reads. */
async function sendAndStall(url: string, text: string) {
  const socket = connectSocket(Number(new URL(url).port), '127.0.0.1').on('error', () => {})
  cleanups.push(() => socket.destroy())
  await once(socket, 'connect')
  socket.write(text)
  return socket
}

const head = (line: string) => `${line} HTTP/1.1\r\nhost: localhost\r\n${SESSION_HEADER}: none\r\n`

test.each([
  [{ client: undefined }, 'client must be a client'],
  [{ readonly: true }, 'readonly'],
  [{ readOnly: 'yes' }, 'readOnly'],
  [{ login: true }, 'login'],
  [{}, 'needs the option login'],
  [{ readOnly: true, allowAnonymous: false }, 'needs the option login'],
  [{ allowAnonymous: 'false' }, 'allowAnonymous must'],
  [{ requireLogin: true }, "Unknown option 'requireLogin'"],
  [{ hosts: 'ops.example.com' }, 'hosts'],
  [{ hosts: ['https://ops.example.com'] }, 'without a scheme'],
  [{ hosts: ['ops.test:99999'] }, 'from 1 to 65535'],
  [{ hosts: ['[::1]:0'] }, 'from 1 to 65535'],
  [{ prefix: '' }, 'prefix'],
])('the options %j are refused', async (options, message) => {
  const { client } = await startMember()
  expect(() => createDashboard({ client, ...options } as never)).toThrow(
    expect.objectContaining({
      code: 'invalid-argument',
      message: expect.stringContaining(message),
    }),
  )
})

test('a queue whose items all fail and back off needs attention', async () => {
  const { url, client } = await start()
  await using queue = new Queue(client, 'mails', { backoffMs: () => 3_600_000 })
  await queue.enqueue(1)
  await (await queue.receive()).nack({ reason: new Error('no mail server') })
  expect(JSON.stringify(await call(`${url}api/checkQueues`))).toMatch(/failing.*no mail server/)
})

describe('guards', () => {
  test('refuse a host name that is not listed', async () => {
    const { url } = await start({ hosts: ['Ops.example.com'] })
    const statuses = (host: string) =>
      Promise.all(
        ['', 'api/locks'].map(
          async (path) => (await call(url + path, { headers: { host } })).status,
        ),
      )
    for (const host of ['localhost:80', '[::1]:1', '127.0.0.1', 'ops.EXAMPLE.com:8443'])
      expect(await statuses(host)).toEqual([200, 200])
    for (const host of ['other.example', 'localhost.example', '127.0.0.1.example', 'a@localhost'])
      expect(await statuses(host)).toEqual([403, 403])
  })

  test('refuse calls that do not come from the page', async () => {
    const { url } = await start({ hosts: ['ops.example.com'] })
    for (const [headers, status] of [
      [{ [SESSION_HEADER]: undefined }, 403],
      [{ origin: 'http://127.0.0.1:1' }, 403],
      [{ origin: 'null' }, 403],
      [{ 'sec-fetch-site': 'same-site' }, 403],
      [{ origin: url.slice(0, -1) }, 200],
      [{ origin: 'https://ops.example.com' }, 200],
      [{ origin: 'https://ops.example.com:8443', 'sec-fetch-site': 'same-origin' }, 200],
    ] as const)
      expect([headers, (await call(`${url}api/locks`, { headers })).status]).toEqual([
        headers,
        status,
      ])
  })

  test('accept the page behind a proxy that leaves its port out of Host', async () => {
    const { url } = await start({ hosts: ['ops.test:8080', '[::1]:8080', 'plain.test:80'] })
    const from = (origin: string) =>
      call(`${url}api/locks`, { headers: { host: 'ops.test', origin } })
    for (const origin of ['http://ops.test:8080', 'http://[::1]:8080', 'http://plain.test'])
      expect([origin, (await from(origin)).status]).toEqual([origin, 200])
    expect((await from('http://other.test:8080')).status).toBe(403)
    expect(await from('http://ops.test:9090')).toMatchObject({
      status: 403,
      message: expect.stringContaining('add "ops.test:9090" to the option hosts'),
    })
  })

  test('readOnly refuses every action', async () => {
    const { url } = await start({ readOnly: true })
    for (const name of Object.keys(ACTIONS)) {
      const refused = { status: 403, message: 'The dashboard is read-only.' }
      expect(await call(`${url}api/${name}`, { body: {} })).toMatchObject(refused)
      expect((await call(`${url}api/${name}`)).status).toBe(404)
    }
  })
})

describe('a bad request', () => {
  test('gets an error that says what is wrong', async () => {
    const { url } = await start()
    const release = { path: 'a', fencingToken: 1 }
    for (const [path, options, status, message] of [
      ['api/releaseLock', { body: '{' }, 400, 'must be JSON'],
      ['api/releaseLock', { body: 'null' }, 400, 'must be an object'],
      ['api/releaseLock', { body: { path: 1 } }, 400, 'path must be a string'],
      ['api/releaseLock', { body: { ...release, rev: 1 } }, 400, 'looking back'],
      ['api/releaseLock', { body: ' '.repeat(5e6) }, 413, 'more than'],
      ['api/logIn', { body: ' '.repeat(1e5) }, 413, 'more than'],
      ['api/locks?rev=-1', {}, 400, 'rev'],
      ['api/locks?at=soon', {}, 400, 'at'],
      ['api/locks?at=9999999999999', {}, 400, 'in the future'],
      ['api/locks', { body: {} }, 404, 'no call'],
      ['api/constructor', {}, 404, 'no call'],
      ['assets/..%2Fpackage.json', {}, 404, 'does not exist'],
      ['', { method: 'DELETE' }, 405, 'GET'],
    ] as const)
      expect({ path, ...(await call(url + path, options)) }).toMatchObject({
        path,
        status,
        message: expect.stringContaining(message),
      })
  })

  test('causes no internal error in any call', async () => {
    const { url } = await start()
    const failed: string[] = []
    const huge = Number.MAX_SAFE_INTEGER
    for (const name of Object.keys(QUERIES))
      for (const search of ['', 'name=%00&after=%ff&path=', `at=${huge}`, `rev=${huge}`, 'at=0'])
        if ((await call(`${url}api/${name}?${search}`)).status === 500)
          failed.push(`${name}?${search}`)
    for (const name of Object.keys(ACTIONS))
      for (const body of [{}, [], { name: {}, path: [] }])
        if ((await call(`${url}api/${name}`, { body })).status === 500) failed.push(name)
    expect(failed).toEqual([])
  })
})

describe('a browser that', () => {
  test('pipelines requests without reading is disconnected', async () => {
    const { url } = await start()
    const socket = await sendAndStall(url, `${head('GET /api/locks')}\r\n`.repeat(500))
    let received = ''
    socket.on('data', (chunk) => {
      received += chunk
    })
    await new Promise((resolve) => socket.once('close', resolve))
    expect(received.split('HTTP/1.1').length).toBeLessThan(10)
    expect((await call(`${url}api/locks`)).status).toBe(200)
  })

  test('stops sending gives way to others', async () => {
    const { url, seen } = await start()
    const half = `${head('POST /api/releaseLock')}content-length: 9\r\n\r\n{`
    const sockets = await Promise.all(Array.from({ length: 64 }, () => sendAndStall(url, half)))
    await waitFor('the requests', () => seen.requests === 64)
    await waitFor('an answer', async () => (await call(`${url}api/locks`)).status === 200)
    await waitFor('a closed connection', () => sockets.some(({ destroyed }) => destroyed))
  })

  test('stops reading holds one of 64 responses, and gives way to others', async () => {
    const { client } = await startMember()
    const dashboard = createDashboard({ client, allowAnonymous: true })
    const held = new Set<unknown>()
    const url = await listen((request, response) => {
      dashboard(request, response)
      if (request.headers.host !== 'localhost') return
      // The state of a connection whose buffers in the kernel are full.
      request.socket._write = request.socket._writev = () => void held.add(response)
      response.once('close', () => held.delete(response))
    })
    const stall = () => sendAndStall(url, `${head('GET /api/locks')}\r\n`)
    await Promise.all(Array.from({ length: 64 }, stall))
    await waitFor('the responses', () => held.size === 64)
    await waitFor('an answer', async () => (await call(`${url}api/locks`)).status === 200)
    await waitFor('a dropped response', () => held.size === 63)
  })
})

describe('with the option login', () => {
  test("no call is served without a login, although the dashboard's client could", async () => {
    const { url, root, logIn } = await startWithLogin()
    await root.auth.enable()
    for (const name of Object.keys(QUERIES))
      expect([name, (await call(`${url}api/${name}`)).status]).toEqual([name, 401])
    for (const name of Object.keys(ACTIONS))
      expect([name, (await call(`${url}api/${name}`, { body: {} })).status]).toEqual([name, 401])
    for (const password of ['', 'wrong'])
      expect((await logIn({ ...ROOT, password })).status).toBe(401)
  })

  test("a visitor gets no values and no shared history beyond the user's rights", async () => {
    const { url, root, anonymous, logIn } = await startWithLogin()
    const path = 'conclave/queues/mails'
    await new Queue(anonymous, path).enqueue('secret '.repeat(100), { group: 'a' })
    await anonymous.auth.roles.grant('tenant', 'read', { prefix: `${path}/v2/` })
    await root.auth.enable()
    const ask = async (username: string, name: string) => {
      const token = (await logIn({ username, password: `${username}-pw` })).data as string
      return (await call(`${url}api/${name}?path=${path}&search=secret`, { token })).data
    }
    expect(await ask('reader', 'itemsContaining')).toMatchObject({ matches: [{ state: 'ready' }] })
    expect(await ask('tenant', 'itemsContaining')).toMatchObject({
      matches: [],
      skipped: 1,
      isPartial: true,
    })
    expect(await ask('reader', 'queueHistory')).not.toMatchObject({ samples: [] })
    expect(await ask('tenant', 'queueHistory')).toMatchObject({ samples: [] })
  })

  test('an action needs a login as soon as authentication is enabled', async () => {
    const { url, root } = await startWithLogin({ allowAnonymous: true })
    expect((await call(`${url}api/locks`)).status).toBe(200)
    await root.auth.enable()
    const body = { path: 'a', fencingToken: 1 }
    expect((await call(`${url}api/releaseLock`, { body })).status).toBe(401)
  })

  test('no call is served while the cluster has no authentication', async () => {
    const { url, logIn } = await startWithLogin()
    for (const name of Object.keys(QUERIES))
      expect([name, (await call(`${url}api/${name}`)).status]).toEqual([name, 403])
    for (const name of Object.keys(ACTIONS))
      expect([name, (await call(`${url}api/${name}`, { body: {} })).status]).toEqual([name, 403])
    expect((await logIn(ROOT)).status).toBe(403)
  })

  test('a function that ignores the credentials lets nobody in', async () => {
    const { root, anonymous, logIn } = await startWithLogin({ login: () => anonymous })
    await root.auth.enable()
    expect((await logIn(ROOT)).status).toBe(500)
  })

  test("logging out and close() close the visitors' clients, but not the dashboard's", async () => {
    const { url, root, clients, dashboard, logIn } = await startWithLogin()
    await root.auth.enable()
    const token = String((await logIn(ROOT)).data)
    await logIn(ROOT)
    await call(`${url}api/logOut`, { body: {}, token })
    expect((await call(`${url}api/locks`, { token })).status).toBe(401)
    await expect(clients[0]!.kv.get('a')).rejects.toMatchObject({ code: 'closed' })
    await clients[1]!.kv.get('a')
    dashboard.close()
    await expect(clients[1]!.kv.get('a')).rejects.toMatchObject({ code: 'closed' })
    await root.kv.get('a')
    for (const path of ['', 'api/locks']) expect((await call(url + path)).status).toBe(503)
  })
})

test('without the option login, a cluster that wants one is explained', async () => {
  const { url, client } = await start()
  await addUsers(client)
  await client.auth.enable()
  const message = expect.stringContaining('option login')
  expect(await call(`${url}api/locks`)).toMatchObject({ status: 403, message })
})
