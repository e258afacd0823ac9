/** The resolver with real channels of several versions of grpc-js. */

import { once } from 'node:events'
import { createRequire } from 'node:module'
import { type AddressInfo, createServer } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import type * as Grpc from '@grpc/grpc-js'
import {
  type Client,
  Server,
  ServerCredentials,
  type ServiceDefinition,
  type ServiceError,
} from '@grpc/grpc-js'
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { connect, type Client as StoreClient } from '../../../client/index.js'
import { type Cluster, startCluster } from '../../../server/index.js'
import { cleanups } from '../../../test/support/cleanups.js'
import { type NewInstance, Registry } from '../../index.js'
import { createInstance } from '../../registry/instance.js'
import { createEndpoints } from './grpc-endpoints.js'
import { type ConclaveResolver, grpcCheck, registerConclaveResolver } from './grpc-resolver.js'

let cluster: Cluster
let store: StoreClient
let registry: Registry
let resolver: ConclaveResolver
let grpc: typeof Grpc

beforeEach(async () => {
  cluster = await startCluster({ size: 1, storage: 'memory', sockets: false })
  store = connect({ endpoints: cluster.endpoints, transport: cluster.transport! })
  registry = new Registry(store, 'services', { ttlSeconds: 2 })
})
afterEach(async () => {
  await registry.close()
  store.close()
  await cluster.stop()
})

const bytes = (message: Buffer) => message
const METHOD = { path: '/test.Echo/Say', requestStream: false, responseStream: false }
const SERVICE: ServiceDefinition = {
  ask: {
    ...METHOD,
    requestSerialize: bytes,
    requestDeserialize: bytes,
    responseSerialize: bytes,
    responseDeserialize: bytes,
  },
}

/** Starts a server on the loopback interface that returns its id, and registers it. */
async function serve(id: string, more: Partial<NewInstance> = {}, onCall?: () => void) {
  const server = new Server()
  server.addService(SERVICE, {
    ask: (_: unknown, answer: (error: null, value: Buffer) => void) =>
      onCall === undefined ? answer(null, Buffer.from(id)) : onCall(),
  })
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    )
  })
  cleanups.push(() => server.forceShutdown())
  const given = { name: 'echo', id, address: '127.0.0.1', port, ...more }
  return { server, port, registration: await registry.register(given) }
}

function ask(client: Client, waitMs = 30_000): Promise<string> {
  return new Promise((resolve, reject) => {
    const deadline = new Date(Date.now() + waitMs)
    client.makeUnaryRequest(
      METHOD.path,
      bytes,
      bytes,
      Buffer.alloc(0),
      { deadline },
      (error, value) => (error === null ? resolve(value!.toString()) : reject(error)),
    )
  })
}

function channel(target = resolver.target('echo'), options = {}) {
  const client = new grpc.Client(target, grpc.credentials.createInsecure(), options)
  cleanups.push(() => client.close())
  return client
}

/** Sends requests until the last ten responses came from exactly these instances. */
async function untilServedBy(client: Client, ids: string): Promise<void> {
  let last: string[] = []
  for (let i = 0; i < 2_000; i++) {
    last = [...last.slice(-9), await ask(client)]
    if (last.length === 10 && [...new Set(last)].sort().join('') === ids) return
  }
  throw new Error(`the last responses came from ${last}`)
}

async function countAnswers(client: Client, calls: number): Promise<Record<string, number>> {
  const counts: Record<string, number> = {}
  for (const id of await Promise.all(Array.from({ length: calls }, () => ask(client))))
    counts[id] = (counts[id] ?? 0) + 1
  return counts
}

const withConfig = (config: object) => ({ 'grpc.service_config': JSON.stringify(config) })
const PICK_FIRST = withConfig({ loadBalancingConfig: [{ pick_first: {} }] })
const OUTLIER_DETECTION = withConfig({
  loadBalancingConfig: [{ outlier_detection: { child_policy: [{ round_robin: {} }] } }],
})

// The interface for resolvers changed in 1.10 and in 1.14.
describe.each(['grpc-js-oldest', 'grpc-js-1.10', '@grpc/grpc-js'])('a channel of %s', (name) => {
  beforeEach(() => {
    grpc = createRequire(import.meta.url)(name)
    resolver = registerConclaveResolver(registry, { grpc })
    cleanups.push(resolver.close)
  })

  test('distributes calls among the current instances', async () => {
    const a = await serve('a')
    await serve('b')
    const client = channel()
    await untilServedBy(client, 'ab')
    const c = await serve('c')
    await untilServedBy(client, 'abc')
    await a.registration.drain({ waitMs: 0 })
    await untilServedBy(client, 'bc')
    await c.registration.update({ status: 'down' })
    await untilServedBy(client, 'b')
  })

  test('fails a call when its instance has been blocked for blockedMsMax', async () => {
    resolver.close()
    resolver = registerConclaveResolver(registry, { grpc, blockedMsMax: 2_500 })
    cleanups.push(() => resolver.close())
    const frozen = createServer({ allowHalfOpen: true }, (socket) =>
      cleanups.push(() => socket.destroy()),
    )
    cleanups.push(() => frozen.close())
    const server = new Server()
    server.addService(SERVICE, { ask: () => store.kv.delete('services/echo/a') })
    const injector = server.createConnectionInjector(ServerCredentials.createInsecure())
    // Nothing reacts to the connections after the first one.
    frozen.once('connection', (socket) => injector.injectConnection(socket))
    await once(frozen.listen(0, '127.0.0.1'), 'listening')
    const Addr = `127.0.0.1:${(frozen.address() as AddressInfo).port}`
    await store.kv.put('services/echo/a', JSON.stringify({ Addr }))
    await expect(ask(channel(), 15_000)).rejects.toThrow(/UNAVAILABLE.*has stopped responding/)
  }, 20_000)

  test('fails calls if there has never been an instance, and says so', async () => {
    const client = channel()
    const error = await ask(client).catch((failed: ServiceError) => failed)
    expect(String(error)).toMatch(
      /14 UNAVAILABLE.*The registry has no instance of the service 'echo'/,
    )
    const { registration } = await serve('a')
    for (;;) if ((await ask(client).catch(() => '')) === 'a') break
    await registration.close()
  })

  test.each([
    ['the default policy', {}],
    ['pick_first', PICK_FIRST],
    ['outlier_detection', OUTLIER_DETECTION],
  ])('with %s stops calling a last instance that pauses', async (_, options) => {
    const { registration } = await serve('a')
    const client = channel(undefined, options)
    const untilAnswer = async (expected: RegExp) => {
      while (!expected.test(await ask(client).catch(String))) await setImmediate()
    }
    await untilAnswer(/^a$/)
    await registration.pause()
    await untilAnswer(/has no instance/)
    await registration.resume()
    await untilAnswer(/^a$/)
  })

  test('fails calls while no instance accepts connections', async () => {
    const { server } = await serve('a')
    const client = channel()
    expect(await ask(client)).toBe('a')
    server.forceShutdown()
    while (!/Could not connect to any/.test(await ask(client).catch(String))) await setImmediate()
  })

  test('ejects an instance whose calls time out, but not one whose calls are cancelled', async () => {
    let cancel: (() => void) | undefined
    let hung = 0
    await serve('a')
    await serve('b', {}, () => {
      hung++
      cancel?.()
    })
    const client = channel()
    const askAndCancel = () =>
      new Promise((resolve) => {
        const call = client.makeUnaryRequest(METHOD.path, bytes, bytes, Buffer.alloc(0), resolve)
        cancel = () => call.cancel()
      })
    while (hung < 10) await askAndCancel()
    cancel = undefined
    for (let i = 0; i < 20; i++) await ask(client, 150).catch(() => {})
    expect(hung).toBeLessThanOrEqual(15)
  })

  test.each(['userService', 'a_b.c', 'my service', 'bücher', 'orders:v1', 'a%b', 'a?b#c@d'])(
    "finds the service '%s'",
    async (name) => {
      await serve('a', { name })
      expect(await ask(channel(resolver.target(name)))).toBe('a')
    },
  )

  test('starts at another instance than other channels', async () => {
    for (const id of ['a', 'b', 'c']) await serve(id)
    const first = channel()
    await untilServedBy(first, 'abc')
    const answers = await Promise.all(Array.from({ length: 40 }, () => ask(channel())))
    expect(new Set(answers).size).toBe(3)
  })

  test('keeps the timeouts of its own service config', async () => {
    await serve('a', {}, () => {})
    const client = channel(
      undefined,
      withConfig({ methodConfig: [{ name: [{ service: 'test.Echo' }], timeout: '0.05s' }] }),
    )
    await expect(ask(client, 1e9)).rejects.toMatchObject({ code: 4 })
  })

  test('keeps using the last known instances while the store is unreachable', async () => {
    await serve('a')
    const client = channel()
    await untilServedBy(client, 'a')
    await cluster.stop()
    // Otherwise the registry would wait for the store when it closes.
    cleanups.push(() => store.close())
    for (let i = 0; i < 20; i++) expect(await ask(client)).toBe('a')
  })

  test.each([
    [3, 'the default policy', {}],
    [999, 'the default policy', {}],
    [99, 'round_robin', withConfig({ loadBalancingConfig: [{ round_robin: {} }] })],
    [99, 'a config without a policy', withConfig({ methodConfig: [] })],
    [99, 'outlier_detection', OUTLIER_DETECTION],
  ])('follows the weights %d and 1 with %s', async (weight, _, options) => {
    await serve('a', { weight })
    await serve('b', { weight: 1 })
    const client = channel(undefined, options)
    while (Object.keys(await countAnswers(client, weight + 1)).length < 2);
    expect(await countAnswers(client, weight + 1)).toEqual({ a: weight, b: 1 })
  })

  test('ignores instances that do not speak gRPC', async () => {
    await serve('a', { protocol: 'http' })
    await serve('b', { protocol: 'grpc' })
    const client = channel()
    await untilServedBy(client, 'b')
  })

  test('can have its own service config', async () => {
    await serve('a')
    await serve('b')
    const client = channel(undefined, PICK_FIRST)
    const answers = new Set<string>()
    for (let i = 0; i < 20; i++) answers.add(await ask(client))
    expect(answers.size).toBe(1)
  })

  test('uses the registry that is registered for its authority', async () => {
    const other = new Registry(store, 'other')
    const eu = registerConclaveResolver(other, { authority: 'eu', grpc })
    cleanups.push(() => other.close(), eu.close)
    expect(eu.target('echo')).toBe('conclave://eu/echo')
    const { port } = await serve('a')
    await other.register({ name: 'echo', address: '127.0.0.1', port })
    expect(await ask(channel(eu.target('echo')))).toBe('a')
    expect(() => registerConclaveResolver(other, { authority: 'eu' })).toThrow(
      /Another registry is registered/,
    )
    expect(() => registerConclaveResolver(other, { authority: 'a/b' })).toThrow(/without '\/'/)
    const error = await ask(channel('conclave://us/echo')).catch((failed: Error) => failed)
    expect(String(error)).toMatch(/No registry is registered for 'conclave:\/\/us\/'/)
    expect(() => channel('conclave:///a/b')).toThrow(/must have the form/)
  })

  test('shares its view of the service with other channels, which keep it when one is closed', async () => {
    await serve('a')
    const [one, two] = [channel(), channel()]
    expect([await ask(one), await ask(two)]).toEqual(['a', 'a'])
    one.close()
    expect(await ask(two)).toBe('a')
  })
})

test('a grpc-js that is too old is refused, with the remedy', () => {
  const old = { experimental: { registerResolver() {} } } as never
  expect(() => registerConclaveResolver(registry, { grpc: old })).toThrow(/Install version 1.9/)
})

describe('endpoints', () => {
  const list = (weights: readonly number[], start = 0) =>
    createEndpoints(
      weights.map((weight, i) =>
        createInstance({ name: 's', id: `${i}`, address: 'h', port: i + 1, weight }, () => 'x'),
      ),
      start,
    ).map(({ port }) => port)

  test.each([
    [[1, 1, 1], '123'],
    [[3, 1], '1121'],
    [[3, 2], '12121'],
    [[0, 0], '12'],
    [[100, 99], '12'],
    [[], ''],
  ])('with the weights %j are in the order %s', (weights, order) => {
    expect(list(weights).join('')).toBe(order)
  })

  test('start anywhere in the cycle', () => {
    expect(list([1, 1, 1, 1], 0.5)).toEqual([3, 4, 1, 2])
  })

  test('give a canary 0.1 %, and repeat a bounded number of entries', () => {
    expect(list([999, 1])).toHaveLength(1_000)
    expect(list([1_000_000, 1]).length).toBeLessThan(1_010)
    expect(list(Array.from({ length: 4_000 }, (_, i) => i + 1)).length).toBeLessThan(6_000)
  })
})

test('grpcCheck() queries the gRPC health service', async () => {
  const server = new Server()
  const health = { ...SERVICE['ask']!, path: '/grpc.health.v1.Health/Check' }
  const asked: string[] = []
  server.addService({ check: health } as ServiceDefinition, {
    check: ({ request }: { request: Buffer }, answer: (error: null, value: Buffer) => void) => {
      asked.push(request.toString('latin1'))
      // Field 1 is the status: 1 for SERVING, 2 for NOT_SERVING.
      answer(null, Buffer.from([8, asked.length === 1 ? 1 : 2]))
    },
  })
  const port = await new Promise<number>((resolve) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (_, bound) =>
      resolve(bound),
    )
  })
  const instance = createInstance({ name: 's', address: '127.0.0.1', port }, () => 'x')
  const { signal } = new AbortController()
  const check = grpcCheck({ service: 'shop.Orders' })
  await check(instance, signal)
  // The tag of field 1, the length, and the name.
  expect(asked).toEqual(['\n\u000bshop.Orders'])
  await expect(check(instance, signal)).rejects.toThrow(/does not report/)
  server.forceShutdown()
  await expect(check(instance, signal)).rejects.toMatchObject({ code: 14 })
})
