/** Registration of real servers, and requests between coordinators. */

import { once } from 'node:events'
import { createServer, type RequestListener, type ServerResponse } from 'node:http'
import { afterEach, expect, jest, test } from '@jest/globals'
import type { Client } from '../../../client/index.js'
import { useSingleMember } from '../../../test/support/client/use-single-member.js'
import { ResponseHistory } from '../../registry/response-history.js'
import { Coordinator } from '../coordinator.js'
import { findLocalAddress } from './local-address.js'

let client: Client
const apps: Coordinator[] = []
afterEach(() => Promise.all(apps.splice(0).map((app) => app.close())))
useSingleMember((one) => {
  client = one
})

function create(service: string): Coordinator {
  apps.push(new Coordinator({ service, client, closeTimeoutMs: 400 }))
  return apps.at(-1)!
}

async function serve(listener: RequestListener) {
  const [app, server] = [create('billing'), createServer(listener).listen(0, '127.0.0.1')]
  return { app, server, registration: await app.register({ server }) }
}

test('waits for an instance, and sends the path, query and body', async () => {
  const response = create('orders').fetch('http://billing//a?b=1', { method: 'POST', body: 'c' })
  await serve((request, reply) => reply.write(request.url) && request.pipe(reply))
  expect(await (await response).text()).toBe('//a?b=1c')
})

test('a request that waits for an instance fails when the coordinator closes', async () => {
  const app = create('orders')
  const failure = app.fetch('http://billing').catch((error) => error.message)
  await app.close()
  expect(await failure).toBe("The coordinator of 'orders' is closed. Create a new one.")
})

test.each(['u:s3cret', 's3cret'])('the TypeError for the login %s hides it', async (login) => {
  const response = create('orders').fetch(`http://${login}@billing/a`)
  const error = await response.catch((error) => error)
  expect(error.name).toBe('TypeError')
  expect(error.stack).toContain('http://***@billing')
  expect(error.stack).not.toContain('s3cret')
})

/** Starts `close()`, and resolves after more round trips than it needs if nothing is pending. */
async function startClosing(app: Coordinator, steps: unknown[]) {
  const closed = app.close({ timeoutMs: 20_000 }).then(() => steps.push('closed'))
  for (let i = 0; i < 20; i++) await client.kv.put('round trip', '')
  return { closed }
}

test.each(['headers', 'body'])('close() waits for the %s of a response', async (part) => {
  const { server } = await serve((_, reply) => part === 'body' && reply.write('o'))
  const [app, steps] = [create('orders'), [] as unknown[]]
  const response = app.fetch('http://billing')
  void response.then((one) => one.text()).then((text) => steps.push(text))
  const [, reply] = (await once(server, 'request')) as [unknown, ServerResponse]
  if (part === 'body') await response
  const { closed } = await startClosing(app, steps)
  reply.end(part === 'body' ? 'k' : 'ok')
  await closed
  expect(steps).toEqual(['ok', 'closed'])
})

test('close() lets a request wait for an instance, and refuses later ones at its end', async () => {
  const [app, steps] = [create('orders'), [] as unknown[]]
  const loop = async () => {
    for (;;) steps.push(await (await app.fetch('http://billing')).text())
  }
  const failure = loop().catch((error) => error.code)
  const { closed } = await startClosing(app, steps)
  await serve((_, reply) => reply.end('ok'))
  await closed
  expect([steps, await failure]).toEqual([['ok', 'closed'], 'closed'])
})

test('close() names a request that outlasts its time limit, but not an unread body', async () => {
  const warn = jest.spyOn(client.log, 'warn').mockImplementation(() => {})
  await serve((_, reply) => reply.write('endless'))
  const app = create('orders')
  const unread = await app.fetch('http://billing')
  app.fetch('http://nobody').catch(() => {})
  await app.close()
  expect(warn.mock.calls).toEqual([[expect.stringMatching(/request to 'nobody' is still pend/)]])
  warn.mockRestore()
  await unread.body!.cancel()
})

test.each([
  ['The user has left.', true],
  ['The request timed out.', false],
])('after aborts with the reason "%s", the instance stays in use: %s', async (reason, stays) => {
  let [controller, aborts] = [new AbortController(), 0]
  await serve((_, reply) => reply.end())
  await serve(() => controller.abort(new Error(reason)))
  const app = create('orders')
  // On a busy machine, the instance could seem to hang.
  const hangs = jest.spyOn(ResponseHistory.prototype, 'recordCancellation').mockReturnValue(false)
  for (let i = 0; i < 60 && aborts <= 6; i++) {
    controller = new AbortController()
    await app.fetch('http://billing', { signal: controller.signal }).catch(() => aborts++)
  }
  hangs.mockRestore()
  expect(aborts > 6).toBe(stays)
})

test('a request that is refused goes to another instance', async () => {
  const { server } = await serve(() => {})
  await serve((_, reply) => reply.end('live'))
  await new Promise((resolve) => server.close(resolve))
  const app = create('orders')
  for (let i = 0; i < 4; i++)
    expect(await (await app.fetch('http://billing', { method: 'POST' })).text()).toBe('live')
})

test('a broken connection repeats a GET, but never a POST', async () => {
  const methods: unknown[] = []
  await serve(({ method, socket }) => methods.push(method) && socket.destroy())
  const app = create('orders')
  for (const method of ['GET', 'POST'])
    await expect(app.fetch('http://billing', { method })).rejects.toThrow('fetch failed')
  expect(methods).toEqual(['GET', 'GET', 'GET', 'POST'])
})

test('close() lets a running request finish, and then closes the server', async () => {
  const { app, server, registration } = await serve((_, reply) => {
    void app.close({ timeoutMs: 4_000 })
    const { close } = server
    server.close = (done) => {
      reply.end(`registered: ${registration.registered}`)
      return close.call(server, done)
    }
  })
  expect(await (await create('orders').fetch('http://billing')).text()).toBe('registered: false')
  await app.close()
  expect(server.listening).toBe(false)
})

test('says what is wrong with a service, a URL or a server', async () => {
  const app = create('orders')
  await expect(app.fetch('http://nobody', { waitMs: 0 })).rejects.toMatchObject({
    code: 'unavailable',
    message: expect.stringContaining("the service 'nobody'"),
  })
  for (const url of ['/path', 'billing', 'ftp://billing', 'http://billing:8080'])
    await expect(app.fetch(url)).rejects.toThrow(/name of a service/)
  await expect(app.register({})).rejects.toThrow(/port or server/)
  await expect(app.register({ server: {} as never })).rejects.toThrow(/what listen\(\) returns/)
})

test('two coordinators of one process have different names', () => {
  expect(create('orders').instance).not.toBe(create('orders').instance)
})

test('the local address is that of the route to the cluster', async () => {
  for (const endpoint of ['http://127.0.0.1:1', 'localhost', 'unix:///member.sock'])
    expect(await findLocalAddress([endpoint])).toBe('127.0.0.1')
})

test('goes to the preferred instance, and to another one if that refuses the connection', async () => {
  await serve((_, reply) => reply.end('stable'))
  const canary = await serve((_, reply) => reply.setHeader('connection', 'close').end('canary'))
  await canary.registration.update({ metadata: { track: 'canary' } })
  const [app, prefer] = [create('orders'), [{ metadata: { track: 'canary' } }]]
  const call = async () => (await app.fetch('http://billing', { method: 'POST', prefer })).text()
  expect([await call(), await call()]).toEqual(['canary', 'canary'])
  await once(canary.server.close(), 'close')
  expect(await call()).toBe('stable')
})
