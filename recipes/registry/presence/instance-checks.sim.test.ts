/** Which instances a client probes, and how long it keeps those that have left the registry. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { RecipeSimulation } from '../../../test/support/simulated-cluster/recipe-simulation.js'
import { type NewInstance, Registry, type Service, type ServiceOptions } from '../../index.js'
import type { ProbeResult } from './probe.js'

let sim: RecipeSimulation
/** The ids of the instances that a probe has connected to. */
let dialled: string[]
/** What a probe finds, by id. Default: `listening`. */
let results: Record<string, ProbeResult>

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  dialled = []
  results = { db: 'foreign' }
})
afterEach(() => sim.stop())

async function register(id: string, fields: Partial<NewInstance> = {}) {
  const worker = sim.worker(id)
  const instance = { name: 'orders', id, address: id, port: 1, protocol: 'http', ...fields }
  await sim.settle(new Registry(worker.client, 'services').register(instance))
  return worker
}

async function open(options: ServiceOptions = {}) {
  const worker = sim.worker('caller')
  const { clock } = worker.client
  const registry = new Registry(worker.client, 'services')
  registry.checks.dial = ({ id }, _onDial, onResult) => {
    dialled.push(id)
    const timer = clock.after(1, () => onResult(results[id] ?? 'listening'))
    return () => timer.cancel()
  }
  const service = registry.service('orders', options)
  await sim.settle(service.ready())
  return { service, worker }
}

const list = (service: Service) => `${service.pickable().map(({ id }) => id)}`

async function loseLeases(...workers: Awaited<ReturnType<typeof register>>[]): Promise<void> {
  for (const worker of workers) sim.cut(worker)
  await sim.run(20_000)
}

test.each([
  ['mysql', 'a'],
  ['', 'a'],
  ['http', 'db'],
])("with the protocol '%s', the instance %s gets one probe and a minute", async (protocol, id) => {
  const instance = await register(id, { protocol })
  const { service } = await open()
  await loseLeases(instance)
  await sim.run(45_000)
  expect(list(service)).toBe(id)
  await sim.run(15_000)
  expect([list(service), dialled]).toEqual(['', [id]])
})

test.each(['http', 'GRPC'])("with the protocol '%s', it stays for an hour", async (protocol) => {
  const instance = await register('a', { protocol })
  const { service } = await open()
  await loseLeases(instance)
  await sim.run(3_580_000)
  expect(list(service)).toBe('a')
  await sim.run(20_000)
  expect(list(service)).toBe('')
})

test('an outage causes probes only of HTTP and gRPC instances', async () => {
  for (const protocol of ['mysql', 'http', 'grpc']) await register(protocol, { protocol })
  const { service, worker } = await open()
  results.grpc = 'refused'
  results.http = 'unreachable'
  await loseLeases(worker)
  expect([list(service), new Set(dialled)]).toEqual(['http,mysql', new Set(['http', 'grpc'])])
})

test('in an outage, a vanished instance that connects comes before a registered one that refuses', async () => {
  const [, vanishing] = [await register('a'), await register('v')]
  const { service, worker } = await open()
  await loseLeases(vanishing)
  results.a = 'refused'
  await loseLeases(worker)
  expect(list(service)).toBe('v')
  results.v = 'refused'
  await sim.run(5_000)
  expect(list(service)).toBe('a')
})

test('an instance that would get no requests is probed only once', async () => {
  const [a, b] = [await register('a'), await register('b')]
  for (const id of ['c', 'd']) await register(id)
  const { service } = await open({ protectThreshold: 0.5 })
  await loseLeases(a)
  expect([list(service), dialled]).toEqual(['b,c,d', ['a']])
  await loseLeases(b)
  expect([list(service), new Set(dialled)]).toEqual(['a,b,c,d', new Set(['a', 'b'])])
  sim.heal()
  await sim.run(20_000)
  dialled = []
  await sim.run(20_000)
  expect(dialled).toEqual([])
})

test.each([
  [{}, 'b', 'b'],
  [{ protectThreshold: 0.5 }, 'a,b', 'a,b'],
  [{ protectThreshold: 0.5, protectMs: 60_000 }, 'a,b', 'b'],
])('with %j, a caller uses %s, and later %s', async (options, first, later) => {
  const [a] = [await register('a'), await register('b')]
  const { service } = await open(options)
  await loseLeases(a)
  expect(list(service)).toBe(first)
  await sim.run(120_000)
  expect(list(service)).toBe(later)
})

test.each([
  ['refused', ''],
  ['unreachable', 'a'],
] as const)("after a probe was %s, one that connects lists '%s'", async (result, later) => {
  const a = await register('a')
  const { service } = await open()
  results.a = result
  await loseLeases(a)
  expect(list(service)).toBe('')
  results.a = 'listening'
  await sim.run(3_000)
  expect(list(service)).toBe(later)
  sim.heal()
  await sim.run(20_000)
  expect(list(service)).toBe('a')
})

const REFUSED = new TypeError('fetch failed', { cause: { code: 'ECONNREFUSED' } })

test.each([
  ['just before', ''],
  ['after', ''],
  ['long before', 'a'],
])("a call that is refused %s it vanishes leaves '%s'", async (when, left) => {
  const a = await register('a')
  const { service } = await open()
  if (when !== 'after') service.pick().done(REFUSED)
  if (when === 'long before') await sim.run(8_000)
  expect(list(service)).toBe('a')
  await loseLeases(a)
  if (when === 'after') service.pick().done(REFUSED)
  await sim.run(5_000)
  expect(list(service)).toBe(left)
})

test('an instance that dies beside another one does not return as the last resort', async () => {
  const [a, b] = [await register('a'), await register('b')]
  const { service } = await open()
  results.a = 'refused'
  await loseLeases(a)
  results.a = 'listening'
  await loseLeases(b)
  expect(list(service)).toBe('b')
})

test('failed calls eject instances, but leave them listed', async () => {
  const [a] = [await register('a'), await register('b')]
  const { service } = await open({ protectThreshold: 0.5 })
  await loseLeases(a)
  for (const error of [undefined, { code: 'ECONNRESET' }])
    for (let i = 0; i < 20; i++) service.pick().done(error)
  expect([list(service), service.ejected.length]).toEqual(['a,b', 1])
})

test.each(['before', 'after'])(
  'an instance that shares its address with one that registered %s it stays when it vanishes',
  async (order) => {
    const registerNeighbour = () => register('n', { name: 'users', address: 'a' })
    if (order === 'before') await registerNeighbour()
    const a = await register('a')
    if (order === 'after') await registerNeighbour()
    const { service } = await open()
    await sim.run(5_000)
    await loseLeases(a)
    expect(list(service)).toBe('a')
  },
)

test('an address that two services have shared can later be taken from a dead instance', async () => {
  const { service } = await open()
  const registerNeighbour = (id: string) => register(id, { name: 'users', address: 'shared' })
  const first = await register('a', { address: 'shared' })
  await sim.run(2_000)
  await loseLeases(await registerNeighbour('n'))
  await loseLeases(first)
  const second = await register('b', { address: 'shared' })
  await sim.run(2_000)
  sim.cut(second)
  await registerNeighbour('m')
  await sim.run(500)
  expect(list(service)).toBe('')
  const startMs = sim.now
  await sim.failure(service.using(() => {}, { timeoutMs: 500 }))
  expect(sim.now - startMs).toBeLessThan(1_000)
})
