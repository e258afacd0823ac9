/** `register` with names and health checks, `resolve` and `instances`. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { RecipeSimulation } from '../../test/support/simulated-cluster/recipe-simulation.js'
import { Coordinator, type CoordinatorOptions, Registry, type ResolveOptions } from '../index.js'

let sim: RecipeSimulation
let count = 0

beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

function create(service: string, options: Partial<CoordinatorOptions> = {}): Coordinator {
  const instance = `i${count++}`
  return new Coordinator({ service, instance, client: sim.worker(instance).client, ...options })
}

const AT = { address: '10.0.0.7', port: 80 }

describe('resolve', () => {
  test('waits for an instance, and finds each name of a process, whatever its protocol', async () => {
    const [web, app] = [create('web'), create('orders')]
    const resolving = web.resolve('orders-db')
    await sim.run(3_000)
    await sim.settle(app.register(AT))
    await sim.settle(
      app.register({ name: 'orders-db', address: '::1', port: 5432, protocol: 'postgres' }),
    )
    expect(await sim.settle(resolving)).toMatchObject({
      id: app.instance,
      hostPort: '[::1]:5432',
      url: 'postgres://[::1]:5432',
    })
    expect((await sim.settle(web.resolve('orders'))).url).toBe('http://10.0.0.7:80')
    await expect(sim.settle(app.register(AT))).rejects.toMatchObject({ code: 'already-exists' })
    await sim.settle(app.close())
    for (const name of ['orders', 'orders-db'])
      await expect(sim.settle(web.resolve(name, { waitMs: 500 }))).rejects.toThrow(
        /within 500 ms: no instance is up/,
      )
  })

  test('fetch does not blame connections if it had no instance to try', async () => {
    await expect(
      sim.settle(create('web').fetch('http://odrers/', { waitMs: 500 })),
    ).rejects.toThrow(/no instance is up. Check the name/)
  })

  test('ends with its signal, and when the coordinator closes', async () => {
    const [web, controller] = [create('web'), new AbortController()]
    const calls = [{ signal: controller.signal }, {}].map((options) =>
      web.resolve('orders', { ...options, waitMs: 600_000 }).catch((error) => error.code),
    )
    await sim.run(1_000)
    controller.abort()
    await sim.settle(web.close())
    expect(await sim.settle(Promise.all(calls))).toEqual(['cancelled', 'closed'])
  })

  test("a call's prefer replaces that of discovery, which also applies to instances()", async () => {
    await sim.settle(create('orders').register({ ...AT, port: 1, metadata: { zone: 'a' } }))
    await sim.settle(create('orders', { version: 'canary' }).register({ ...AT, port: 2 }))
    const web = create('web', { discovery: { prefer: [{ metadata: { zone: 'a' } }] } })
    const listPorts = async (pick: () => Promise<{ port: number }>) =>
      (await sim.settle(Promise.all([pick(), pick()]))).map(({ port }) => port).sort()
    const resolve = (prefer?: ResolveOptions['prefer']) =>
      listPorts(() => web.resolve('orders', { prefer }))
    expect(await resolve()).toEqual([1, 1])
    expect(await resolve([{ version: 'none' }, { version: 'canary' }])).toEqual([2, 2])
    expect(await resolve([])).toEqual([1, 2])
    expect(await listPorts(() => web.instances('orders').using((one) => one))).toEqual([1, 1])
  })

  test.each([
    [{ version: 'a' }, 'prefer must be a list'],
    [['a'], 'An entry of prefer must be'],
    [[{ zone: 'a' }], 'zone'],
    [[{ version: 2 }], 'version must be a string'],
    [[{ metadata: { zone: undefined } }], "metadata['zone'] must be a string"],
  ] as [never, string][])('refuses the prefer %j', async (prefer, message) => {
    expect(() => create('web', { discovery: { prefer } })).toThrow(message)
    await expect(create('web').resolve('orders', { prefer })).rejects.toThrow(message)
    await expect(create('web').fetch('http://orders', { prefer })).rejects.toThrow(message)
  })

  test("follows the coordinator's policy", async () => {
    for (const port of [1, 2, 3]) await sim.settle(create('orders').register({ ...AT, port }))
    const countPorts = async (web: Coordinator, key?: string) => {
      const all = await sim.settle(
        Promise.all(Array.from({ length: 30 }, () => web.resolve('orders', { key }))),
      )
      return new Set(all.map(({ port }) => port)).size
    }
    const hashing = create('web', { discovery: { policy: 'consistent-hash' } })
    expect([
      await countPorts(create('web'), 'a'),
      await countPorts(hashing, 'a'),
      await countPorts(hashing),
    ]).toEqual([3, 1, 3])
  })

  test.each([
    { policy: 'fastest' },
    { protectThreshold: 2 },
    { threshold: 1 },
    { blockedMsMax: -1 },
    'random',
  ])('cannot have the option discovery: %j', (discovery) => {
    expect(() => create('web', { discovery: discovery as never })).toThrow(/must be|option/)
  })
})

test('instances is one live view, which closes with the coordinator', async () => {
  const [web, app, events] = [create('web'), create('orders'), [] as string[]]
  const view = web.instances('orders')
  for (const name of ['up', 'down'] as const) view.on(name, () => events.push(name))
  await sim.settle(app.register(AT))
  await sim.run(500)
  expect(web.instances('orders').instances()).toMatchObject([AT])
  await sim.settle(app.close())
  await sim.settle(web.close())
  expect(events).toEqual(['up', 'down'])
  expect(() => view.pick()).toThrow(/closed/)
})

describe('an instance with a health check', () => {
  test('is up when register resolves, if the check passes', async () => {
    const registration = await sim.settle(create('orders').register({ ...AT, health: () => true }))
    expect(registration.instance.status).toBe('up')
  })

  test.each([
    ['fails', () => false],
    ['hangs', () => new Promise(() => {})],
  ])('is never up while the check %s, and is up right after its first pass', async (_, fail) => {
    const statuses: string[] = []
    const record = ({ status }: { status: string }) => statuses.push(status)
    await sim.settle(
      create('web').instances('orders').on('up', record).on('change', record).ready(),
    )
    let isReady = false
    const app = create('orders')
    const startMs = app.client.clock.now()
    const health = () => isReady || fail()
    const registration = await sim.settle(
      app.register({ ...AT, health, healthOptions: { successes: 3 } }),
    )
    expect(app.client.clock.now() - startMs).toBeLessThan(1_000)
    await sim.settle(registration.update({ status: 'up' }))
    await sim.run(60_000)
    isReady = true
    await sim.run(1_700)
    expect(statuses).toEqual(['starting', 'down', 'up'])
  })
})

test.each([
  ['has none', () => {}],
  ['is closed', (registry: Registry) => registry.close()],
])('a registry that drains calls idle once, also if it %s', async (_, prepare) => {
  const registry = new Registry(create('orders').client, 'services')
  await prepare(registry)
  let calls = 0
  const options = { idle: () => new Promise(() => calls++), timeoutMs: 1_000 }
  await sim.settle(Promise.all([registry.drain(options), registry.drain(options)]))
  expect(calls).toBe(1)
})

describe.each(['resolve', 'instances'] as const)('after only %s was used', (first) => {
  const findPorts = {
    resolve: async (web: Coordinator) => {
      const all = await Promise.all([1, 2, 3, 4].map(() => web.resolve('orders')))
      return all.map(({ port }) => port).sort()
    },
    instances: async (web: Coordinator) => {
      await web.instances('orders').ready({ timeoutMs: 5_000 })
      return web
        .instances('orders')
        .pickable()
        .map(({ port }) => port)
        .sort()
    },
  }
  const findLater = findPorts[first === 'resolve' ? 'instances' : 'resolve']

  async function start() {
    const servers = [1, 2, 3, 4].map((port) => ({ port, worker: sim.worker(`server-${port}`) }))
    for (const { worker, port } of servers)
      await sim.settle(create('orders', { client: worker.client }).register({ ...AT, port }))
    const worker = sim.worker('web')
    const web = create('web', { client: worker.client, discovery: { protectThreshold: 0.5 } })
    await sim.settle(findPorts[first](web))
    return { web, worker, servers }
  }

  test.each([0, 30_000])('the other works %d ms into an outage, and recovers', async (ms) => {
    const { web, worker } = await start()
    sim.cut(worker)
    await sim.run(ms)
    expect(await sim.settle(findLater(web))).toEqual([1, 2, 3, 4])
    sim.heal()
    await sim.settle(create('orders').register({ ...AT, port: 5 }))
    await sim.run(30_000)
    expect(web.instances('orders').connected).toBe(true)
    expect(web.instances('orders').pickable()).toHaveLength(5)
  })

  test('the other keeps the instances that have lost the store', async () => {
    const { web, servers } = await start()
    for (const server of servers.slice(1)) sim.cut(server.worker)
    await sim.run(30_000)
    expect((await sim.keys()).filter((key) => key.includes('/services/'))).toHaveLength(1)
    expect(await sim.settle(findLater(web))).toEqual([1, 2, 3, 4])
  })
})
