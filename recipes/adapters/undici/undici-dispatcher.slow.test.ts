/**
 * HTTP requests through a registry, with real servers, refused connections and retries.
 * `peer-versions.slow.test.ts` runs this file with other versions of undici and Node.
 */

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { Agent, type Dispatcher, fetch, request } from 'undici'
import { silentLog } from '../../../client/host/log.js'
import { type Client, connect } from '../../../client/index.js'
import { findFreePorts } from '../../../server/host/network/free-port.js'
import { type Cluster, startCluster } from '../../../server/index.js'
import { cleanups } from '../../../test/support/cleanups.js'
import { describeTls } from '../../../test/support/tools/tls-setup.js'
import { ODD_THROWN_VALUES } from '../../core/thrown-values.test.fixture.js'
import { type NewInstance, Registry } from '../../index.js'
import { type RegistryDispatcherOptions, registryDispatcher } from './undici-dispatcher.js'

let cluster: Cluster
let store: Client
let registry: Registry
let closedPort: number
let warnings: string[]

beforeEach(async () => {
  cluster = await startCluster({ size: 1, storage: 'memory', sockets: false })
  warnings = []
  const log = { ...silentLog, warn: (line: string) => warnings.push(line) }
  store = connect({ endpoints: cluster.endpoints, transport: cluster.transport!, log })
  registry = new Registry(store, 'services', { ttlSeconds: 2 })
  ;[closedPort] = (await findFreePorts(1)) as [number]
})
afterEach(async () => {
  await registry.close()
  store.close()
  await cluster.stop()
})

const register = (id: string, port: number, more: Partial<NewInstance> = {}) =>
  registry.register({ name: 'echo', id, address: '127.0.0.1', port, ...more })

/** Starts a server that returns its id. */
async function serve(id: string, listener?: RequestListener, more: Partial<NewInstance> = {}) {
  const server = createServer(listener ?? ((_, response) => response.end(id)))
  server.keepAliveTimeout = 0
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  cleanups.push(() => {
    server.closeAllConnections()
    server.close()
  })
  return register(id, (server.address() as AddressInfo).port, more)
}

function dispatcherFor(options: RegistryDispatcherOptions = {}): Dispatcher {
  const dispatcher = registryDispatcher(registry, options)
  cleanups.push(() => dispatcher.close())
  return dispatcher
}

let nowMs: number

/** Keeps the time that requests take independent of the load of the machine. */
function stopClock(): void {
  nowMs = store.clock.now()
  const now = jest.spyOn(store.clock, 'now').mockImplementation(() => nowMs)
  cleanups.push(() => now.mockRestore())
}

const ECHO_URL = 'http://echo.conclave/'
type Options = NonNullable<Parameters<typeof request>[1]>

/** Returns the response, or the error code if the request fails. */
async function ask(dispatcher: Dispatcher, options: Omit<Options, 'dispatcher'> = {}) {
  try {
    const { body } = await request(ECHO_URL, { dispatcher, ...options })
    return await body.text()
  } catch (error) {
    return (error as { code: string }).code
  }
}

/** Sends `times` requests, and counts the responses from each instance. */
async function countResponses(
  dispatcher: Dispatcher,
  times: number,
  options?: Omit<Options, 'dispatcher'>,
) {
  const counts: Record<string, number> = {}
  for (let i = 0; i < times; i++) {
    const answer = await ask(dispatcher, options)
    counts[answer] = (counts[answer] ?? 0) + 1
  }
  return counts
}

describe('a request to a service', () => {
  test('goes to each instance in turn, with request(), fetch() or an svc:// origin', async () => {
    await serve('a')
    await serve('b')
    const dispatcher = dispatcherFor()
    expect(await countResponses(dispatcher, 4)).toEqual({ a: 2, b: 2 })
    const fetched = await fetch(`${ECHO_URL}some/path?x=1`, { dispatcher })
    const { body } = await dispatcher.request({ origin: 'svc://echo', path: '/', method: 'GET' })
    expect([await fetched.text(), await body.text()].sort()).toEqual(['a', 'b'])
  })

  test('does not affect requests to other hosts', async () => {
    const { instance } = await serve('a')
    const dispatcher = dispatcherFor()
    const { body } = await request(`http://127.0.0.1:${instance.port}/`, { dispatcher })
    expect(await body.text()).toBe('a')
  })

  test('fails if there is no instance, or if the store does not respond', async () => {
    const dispatcher = dispatcherFor({ readyTimeoutMs: 200 })
    expect(await ask(dispatcher)).toBe('unavailable')
    await register('g', closedPort, { protocol: 'grpc' })
    expect(await ask(dispatcher)).toBe('unavailable')
    const silent = connect({ endpoints: [`http://127.0.0.1:${closedPort}`] })
    cleanups.push(() => silent.close())
    const elsewhere = new Registry(silent, 'services')
    expect(await ask(registryDispatcher(elsewhere, { readyTimeoutMs: 200 }))).toBe('unavailable')
    await elsewhere.close()
  })

  test('is retried on another instance if it was never sent, and later requests avoid the dead one', async () => {
    await serve('b')
    await register('a', closedPort)
    const dispatcher = dispatcherFor({ ejection: { failures: 3 } })
    expect(await countResponses(dispatcher, 10)).toEqual({ b: 10 })
    expect(await countResponses(dispatcher, 4, { method: 'POST' })).toEqual({ b: 4 })
  })

  test('is retried after a failed connection attempt, whatever its method', async () => {
    await serve('b', async (incoming, response) => {
      for await (const chunk of incoming) response.write(chunk)
      response.end()
    })
    await register('a', closedPort)
    const post = { method: 'POST' as const, body: 'x' }
    expect(await countResponses(dispatcherFor({ ejection: false }), 4, post)).toEqual({ x: 4 })
    const dispatcher = dispatcherFor({ ejection: false })
    for (let i = 0; i < 2; i++) {
      const body = Readable.from(['x', 'y'])
      expect(await ask(dispatcher, { method: 'POST', body })).toBe('xy')
    }
    const single = dispatcherFor({ ejection: false, attemptsMax: 1 })
    expect(await countResponses(single, 4, post)).toEqual({ x: 2, ECONNREFUSED: 2 })
  })

  test.each([
    [{}, 3],
    [{ attemptsMax: 2 }, 2],
  ])('with %j has %d attempts', async (options, attempts) => {
    for (const id of ['a', 'b', 'c', 'd']) await register(id, closedPort)
    let tries = 0
    const agent = new Agent().compose((dispatch) => (options, handler) => {
      tries++
      return dispatch(options, handler)
    })
    const dispatcher = dispatcherFor({ ejection: false, agent, ...options })
    expect(await ask(dispatcher, { method: 'POST', body: 'x' })).toBe('ECONNREFUSED')
    expect(tries).toBe(attempts)
  })

  test('that is not idempotent is not retried if it may have been sent', async () => {
    await serve('a')
    await serve('b')
    let sent = 0
    const agent = new Agent().compose(() => (_options, handler) => {
      sent++
      const error = Object.assign(new Error('reset'), { code: 'ECONNRESET' })
      handler.onResponseError?.(null as never, error)
      return true
    })
    const dispatcher = dispatcherFor({ agent })
    expect(await ask(dispatcher, { method: 'POST', body: 'x' })).toBe('ECONNRESET')
    expect(sent).toBe(1)
    expect(await ask(dispatcher, { method: 'PUT', body: 'x' })).toBe('ECONNRESET')
    expect(sent).toBe(3)
  })

  test('that was sent is not retried', async () => {
    let seen = 0
    await serve('a', ({ socket }) => {
      seen++
      socket.destroy()
    })
    await serve('b', ({ socket }) => {
      seen++
      socket.destroy()
    })
    const dispatcher = dispatcherFor()
    expect(await ask(dispatcher)).toBe('UND_ERR_SOCKET')
    expect(await ask(dispatcher, { method: 'POST', body: 'x' })).toBe('UND_ERR_SOCKET')
    expect(seen).toBe(2)
  })

  test('counts against the instance only if the status is a gateway error', async () => {
    const answering =
      (status: number): RequestListener =>
      (_, response) => {
        response.statusCode = status
        response.end(`${status}`)
      }
    await serve('a', answering(503))
    await serve('b', answering(500))
    const dispatcher = dispatcherFor({ ejection: { failures: 2 } })
    expect(await countResponses(dispatcher, 10)).toEqual({ 503: 2, 500: 8 })
  })

  test('that is aborted does not count against the instance', async () => {
    stopClock()
    let abort = new AbortController()
    let aborted = 0
    await serve('a', () => {
      aborted++
      abort.abort()
    })
    await serve('b')
    const dispatcher = dispatcherFor({ ejection: { failures: 1 } })
    for (let i = 0; i < 6; i++) {
      abort = new AbortController()
      await ask(dispatcher, { signal: abort.signal })
    }
    expect(aborted).toBe(3)
  })

  test('with a key always goes to the same instance', async () => {
    for (const id of ['a', 'b', 'c']) await serve(id)
    const dispatcher = dispatcherFor({
      policy: 'consistent-hash',
      key: ({ path }) => path,
    })
    const answers = new Set<string>()
    for (let i = 0; i < 5; i++) {
      const { body } = await request(`${ECHO_URL}users/7`, { dispatcher })
      answers.add(await body.text())
    }
    expect(answers.size).toBe(1)
  })

  test('can pass through undici interceptors', async () => {
    await serve('a')
    const agent = new Agent()
    const seen: string[] = []
    const dispatcher = registryDispatcher(registry, { agent }).compose(
      (dispatch) => (options, handler) => {
        seen.push(String(options.origin))
        return dispatch(options, handler)
      },
    )
    expect(await ask(dispatcher)).toBe('a')
    expect(seen).toEqual(['http://echo.conclave'])
    await dispatcher.close()
    expect(agent.closed).toBe(true)
  })
})

type Get = (url: string, dispatcher: Dispatcher, signal?: AbortSignal) => Promise<string>

const CALLERS: [string, Get][] = [
  [
    'request()',
    async (url, dispatcher, signal) => (await request(url, { dispatcher, signal })).body.text(),
  ],
  [
    "undici's fetch()",
    async (url, dispatcher, signal = undefined) =>
      (await fetch(url, { dispatcher, signal: signal ?? null })).text(),
  ],
  [
    "Node's fetch()",
    async (url, dispatcher, signal) =>
      (await globalThis.fetch(url, { dispatcher, signal } as never)).text(),
  ],
]

describe.each(CALLERS)('%s', (_, get) => {
  beforeEach(stopClock)

  const createTimeout = () =>
    new DOMException('The operation was aborted due to timeout', 'TimeoutError')

  /** Sends 20 requests, and aborts those that reach a hung instance. Returns their number. */
  async function countHung(createReason: () => unknown, sendsHeaders = false): Promise<number> {
    let controller = new AbortController()
    let hung = 0
    const abort = () => controller.abort(createReason())
    await serve('a')
    await serve('b', (_, response) => {
      hung++
      if (sendsHeaders) response.writeHead(201).flushHeaders()
      else abort()
    })
    const onHeaders = (message: unknown) => {
      if ((message as { response: { statusCode: number } }).response.statusCode === 201)
        setImmediate(abort)
    }
    subscribe('undici:request:headers', onHeaders)
    cleanups.push(() => unsubscribe('undici:request:headers', onHeaders))
    const dispatcher = dispatcherFor()
    for (let i = 0; i < 20; i++) {
      controller = new AbortController()
      await get(ECHO_URL, dispatcher, controller.signal).catch(() => {})
    }
    return hung
  }

  test('ejects an instance that hangs before its response', async () => {
    expect(await countHung(createTimeout)).toBe(5)
  })

  test('ejects an instance that hangs in its response', async () => {
    expect(await countHung(createTimeout, true)).toBe(5)
  })

  test.each([undefined, 'the visitor left', new Error('shutting down')])(
    'ejects no instance if the caller cancels with %p',
    async (reason) => {
      expect(await countHung(() => reason)).toBe(10)
    },
  )

  test('ejects an instance if the caller keeps aborting after a long wait', async () => {
    const hung = await countHung(() => {
      nowMs += 150
    })
    // A request before the first response of the other instance does not count.
    expect([5, 6]).toContain(hung)
  })

  test('ejects no instance if the time was up before the request', async () => {
    await serve('a')
    await serve('b')
    const dispatcher = dispatcherFor({ ejection: { failures: 1 } })
    await get(ECHO_URL, dispatcher, AbortSignal.abort(createTimeout())).catch(() => {})
    expect(await countResponses(dispatcher, 4)).toEqual({ a: 2, b: 2 })
  })

  test('finds names that a URL changes', async () => {
    const names = ['userService', 'PAYMENT-API', 'a_b', 'Orders.V2', 'bücher', 'ÄRZTE', '注文', '7']
    for (const name of names)
      await serve(name.replace(/\W/g, ''), (_, response) => response.end(name), { name, id: 'i' })
    const dispatcher = dispatcherFor()
    for (const name of names) expect(await get(`http://${name}.conclave/`, dispatcher)).toBe(name)
    expect(await get('http://userService.CONCLAVE.:80/', dispatcher)).toBe('userService')
  })

  test('reads a large response, reaches other hosts, and reports a missing service', async () => {
    const large = 'x'.repeat(3_000_000)
    const { instance } = await serve('a', (_, response) => response.end(large))
    const dispatcher = dispatcherFor()
    expect((await get(ECHO_URL, dispatcher)).length).toBe(large.length)
    expect((await get(`http://127.0.0.1:${instance.port}/`, dispatcher)).length).toBe(large.length)
    const error = await get('http://typo.conclave/', dispatcher).catch((failed) => failed)
    expect((error.cause ?? error).message).toMatch(/No instance of the service 'typo'/)
  })
})

test("Node's fetch() sends a body and receives repeated headers", async () => {
  await serve('a', (incoming, response) => {
    incoming.pipe(response.setHeader('set-cookie', ['a=1', 'b=2']))
  })
  const init = { dispatcher: dispatcherFor(), method: 'POST', body: 'hello' }
  const response = await globalThis.fetch(ECHO_URL, init as never)
  expect([await response.text(), ...response.headers.getSetCookie()]).toEqual([
    'hello',
    'a=1',
    'b=2',
  ])
})

describeTls('with a certificate for an IP address', ({ ca, server: { cert, key } }) => {
  test('an agent with one connection gets a response, and closes', async () => {
    const server = createHttpsServer({ cert: `${cert}`, key: `${key}` }, (_, reply) =>
      reply.end('a'),
    )
    cleanups.push(() => server.close())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    await register('a', (server.address() as AddressInfo).port, { protocol: 'https' })
    const agent = new Agent({ connections: 1, connect: { ca: `${ca.cert}` } })
    const dispatcher = registryDispatcher(registry, { agent })
    expect(await ask(dispatcher)).toBe('a')
    await dispatcher.close()
  })
})

test('a canary gets its share of the requests', async () => {
  await serve('stable', undefined, { weight: 999 })
  await serve('canary', undefined, { weight: 1 })
  expect(await countResponses(dispatcherFor(), 1_000)).toEqual({ stable: 999, canary: 1 })
})

test('names that differ only in case need an exact name', async () => {
  for (const name of ['Echo', 'ECHO', 'my echo']) await serve(name, undefined, { name })
  const dispatcher = dispatcherFor()
  const get = async (origin: string) =>
    (await dispatcher.request({ origin, path: '/', method: 'GET' })).body.text()
  await expect(get('http://echo.conclave')).rejects.toThrow(/both services 'ECHO' and 'Echo'.*svc:/)
  expect(await get('svc://Echo')).toBe('Echo')
  expect([await get('svc://my echo'), await get('svc://my%20echo')]).toEqual(['my echo', 'my echo'])
  await expect(get('svc://eCHO')).rejects.toMatchObject({ code: 'unavailable' })
})

test('a request avoids an instance whose address is not valid in a URL', async () => {
  await register('a', 80, { address: 'not:valid' })
  await serve('b')
  expect(await countResponses(dispatcherFor(), 4, { method: 'POST' })).toEqual({ b: 4 })
})

test.each(['pause', 'drain', 'close'] as const)(
  'after %s(), an instance loses its connection and gets no requests',
  async (leave) => {
    let closed: Promise<unknown> | undefined
    const registration = await serve('a', ({ socket }, response) => {
      closed = once(socket, 'close')
      response.setHeader('keep-alive', 'timeout=600').end('a')
    })
    const dispatcher = dispatcherFor()
    expect(await ask(dispatcher)).toBe('a')
    await (leave === 'drain' ? registration.drain({ waitMs: 0 }) : registration[leave]())
    await closed
    expect(await ask(dispatcher)).toBe('unavailable')
  },
)

test('close() lets a request finish, and rejects later ones', async () => {
  let closing: Promise<void> | undefined
  await serve('a', (_, response) => {
    closing = dispatcher.close()
    response.end('a')
  })
  const dispatcher = registryDispatcher(registry)
  expect(await ask(dispatcher)).toBe('a')
  await closing
  expect(await ask(dispatcher)).toMatch(/UND_ERR_(CLOSED|DESTROYED)/)
})

test.each(ODD_THROWN_VALUES)('callbacks that throw %s are reported', async (_, create) => {
  const fail = () => {
    throw create()
  }
  await serve('a')
  expect(await ask(dispatcherFor({ isFailure: fail }))).toBe('a')
  expect(warnings).toEqual([expect.stringContaining('isFailure() failed')])
  const keyed = request(ECHO_URL, { dispatcher: dispatcherFor({ key: fail }) })
  expect(
    await keyed.then(
      () => 'sent',
      () => 'failed',
    ),
  ).toBe('failed')
})
