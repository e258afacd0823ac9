/** Which instances a client probes, and how long it keeps those that have left the registry. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { RecipeSimulation } from '../../../test/support/simulated-cluster/recipe-simulation.js'
import { type NewInstance, Registry, type Service, type ServiceOptions } from '../../index.js'
import { classifyStatus } from './call-evidence.js'

let sim: RecipeSimulation
/** The ids of the instances that a probe has connected to. */
let dialled: string[]

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  dialled = []
})
afterEach(() => sim.stop())

async function register(id: string, fields: Partial<NewInstance> = {}) {
  const worker = sim.worker(id)
  const instance = { name: 'orders', id, address: id, port: 1, protocol: 'http', ...fields }
  await sim.settle(new Registry(worker.client, 'services').register(instance))
  return worker
}

/** Opens a view for which every address answers. Instances with the id `db` greet like MySQL. */
async function open(seesResponses: boolean, options: ServiceOptions = {}) {
  const worker = sim.worker('caller')
  const { clock } = worker.client
  const registry = new Registry(worker.client, 'services')
  registry.checks.dial = ({ id }, events) => {
    dialled.push(id)
    let timer = clock.after(1, () => (id === 'db' ? events.onEnd('foreign') : events.onConnect(id)))
    const hangUp = () => {
      timer = clock.after(1, () => events.onEnd('closed'))
    }
    return { hangUp, destroy: () => timer.cancel() }
  }
  const service = registry.service('orders', options, seesResponses)
  await sim.settle(service.ready())
  return { service, worker }
}

const list = (service: Service) => `${service.pickable().map(({ id }) => id)}`

async function loseLeases(...workers: Awaited<ReturnType<typeof register>>[]): Promise<void> {
  for (const worker of workers) sim.cut(worker)
  await sim.run(20_000)
}

test.each([
  ['mysql', 'a', 0],
  ['', 'a', 0],
  ['http', 'db', 1],
])(
  "an instance with the protocol '%s' and the id %s gets %d probes",
  async (protocol, id, count) => {
    const instance = await register(id, { protocol })
    const { service, worker } = await open(false)
    await loseLeases(worker)
    sim.heal()
    await loseLeases(instance)
    expect([list(service), dialled.length]).toEqual([id, count])
  },
)

test('an instance that would get no requests is not probed', async () => {
  const [a, b] = [await register('a'), await register('b')]
  const standby = await register('standby', { weight: 0 })
  for (const id of ['c', 'd']) await register(id)
  const { service } = await open(true)
  await loseLeases(a, standby)
  expect([list(service), dialled]).toEqual(['b,c,d', []])
  await loseLeases(b)
  expect([list(service), new Set(dialled)]).toEqual(['a,b,c,d', new Set(['a', 'b'])])
  sim.heal()
  await sim.run(20_000)
  dialled = []
  await sim.run(20_000)
  expect(dialled).toEqual([])
})

test.each([
  [true, {}, 'a,b', 'a,b'],
  [false, {}, 'b', 'b'],
  [false, { protectThreshold: 0.5 }, 'a,b', 'b'],
  [false, { protectThreshold: 0.5, protectMs: 600_000 }, 'a,b', 'a,b'],
])(
  'seeing responses: %s, %j: uses %s, and later %s',
  async (seesResponses, options, first, later) => {
    const [a] = [await register('a'), await register('b')]
    const { service } = await open(seesResponses, options)
    await loseLeases(a)
    expect(list(service)).toBe(first)
    await sim.run(120_000)
    expect(list(service)).toBe(later)
    await sim.run(3_600_000)
    expect(list(service)).toBe('b')
  },
)

test('the last instance stays while calls to it succeed, and for a minute afterwards', async () => {
  const a = await register('a', { protocol: 'redis' })
  const { service } = await open(false)
  await loseLeases(a)
  for (let i = 0; i < 6; i++) {
    service.pick().done()
    await sim.run(50_000)
  }
  await sim.run(11_000)
  expect(list(service)).toBe('')
})

test('instances that have all failed share the requests again when one recovers', async () => {
  const workers = [await register('a'), await register('b'), await register('c')]
  const { service } = await open(true)
  await loseLeases(...workers)
  for (const left of ['b,c', 'c', 'a,b,c']) {
    service
      .pick({
        exclude: service
          .pickable()
          .slice(1)
          .map(({ id }) => id),
      })
      .done('status 503')
    expect(list(service)).toBe(left)
  }
  await sim.run(100)
  service.pick().done()
  expect(list(service)).toBe('a,b,c')
})

test.each(['before', 'after'])(
  'an instance that shares its address with one that registered %s it stays when it vanishes',
  async (order) => {
    const registerNeighbour = () => register('n', { name: 'users', address: 'a' })
    if (order === 'before') await registerNeighbour()
    const a = await register('a')
    if (order === 'after') await registerNeighbour()
    const { service } = await open(true)
    await sim.run(5_000)
    await loseLeases(a)
    expect(list(service)).toBe('a')
  },
)

test.each([
  [404, 'b'],
  [302, 'b'],
  [500, 'b'],
  [304, 'a,b'],
  [401, 'a,b'],
])(
  'a trial with the status %d, which a registered instance sends too, leaves %s',
  async (status, left) => {
    const [a] = [await register('a'), await register('b')]
    const { service } = await open(true)
    await loseLeases(a)
    for (const id of ['a', 'b']) service.pick({ exclude: [id] }).report(classifyStatus(status))
    expect(list(service)).toBe(left)
  },
)

test('the last instance stays through a long cut, although its last call has failed', async () => {
  const a = await register('a')
  const { service } = await open(true)
  await loseLeases(a)
  service.pick().done()
  service.pick().done('status 503')
  await sim.run(120_000)
  expect(list(service)).toBe('a')
})

test('an address that two services have shared can later be taken from a dead instance', async () => {
  const { service } = await open(true)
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
