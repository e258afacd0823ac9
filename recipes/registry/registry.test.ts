/** Registration and discovery of instances. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import {
  RecipeSimulation,
  type Worker,
} from '../../test/support/simulated-cluster/recipe-simulation.js'
import { ODD_THROWN_VALUES } from '../core/thrown-values.test.fixture.js'
import {
  type Instance,
  type NewInstance,
  type Registration,
  Registry,
  type Service,
  type ServiceOptions,
} from '../index.js'

let sim: RecipeSimulation
let watcher: Worker

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  watcher = sim.worker('watcher')
})
afterEach(() => sim.stop())

/** Starts a process that registers an instance with this id. */
async function server(id: string, more: Partial<NewInstance> = {}) {
  const worker = sim.worker(id)
  const registry = new Registry(worker.client, 'services')
  const given = { name: 'orders', id, address: '10.0.0.7', port: 8080, ...more }
  const registration = await sim.settle(registry.register(given))
  return { worker, registry, registration }
}

/** Opens a view of the service, and records its events. */
async function view(options: ServiceOptions = {}, viewer = watcher) {
  const service = new Registry(viewer.client, 'services').service('orders', options)
  const events: string[] = []
  service.on('up', ({ id }) => events.push(`up ${id}`))
  service.on('change', ({ id, status }) => events.push(`${id} is ${status}`))
  service.on('down', ({ id }) => events.push(`down ${id}`))
  service.on('invalid', ({ key }) => events.push(`invalid ${key}`))
  service.on('disconnected', () => events.push('disconnected'))
  service.on('reconnected', () => events.push('reconnected'))
  service.on('error', ({ code }) => events.push(code))
  await sim.settle(service.ready())
  return { service, events }
}

const ids = (service: Service) => service.instances().map(({ id }) => id)
const stored = async (id: string) =>
  (await sim.settle(watcher.client.kv.get(`services/orders/${id}`)))?.json()
const operator = () => sim.worker('operator').client

describe('an instance', () => {
  test("is found with all its fields, in etcd's format", async () => {
    const { service } = await view()
    const { registration } = await server('a', {
      protocol: 'grpc',
      version: '1.4.0',
      weight: 2,
      metadata: { zone: 'b' },
    })
    await sim.until('the change is reported', () => service.instances().length === 1)
    expect(service.instances()).toEqual([registration.instance])
    expect(await stored('a')).toEqual({
      Op: 0,
      Addr: '10.0.0.7:8080',
      Metadata: null,
      name: 'orders',
      id: 'a',
      protocol: 'grpc',
      version: '1.4.0',
      weight: 2,
      status: 'up',
      meta: { zone: 'b' },
    })
  })

  test('can be changed', async () => {
    const { service, events } = await view()
    const { registration } = await server('a')
    await sim.settle(registration.update({ weight: 7, metadata: { a: 'b' } }))
    await sim.settle(registration.update({ status: 'starting' }))
    await sim.until('both changes are reported', () => events.length === 3)
    expect(service.instances()).toEqual([registration.instance])
    expect(registration.instance).toMatchObject({
      weight: 7,
      status: 'starting',
      metadata: { a: 'b' },
    })
    await expect(registration.update({ weight: -1 })).rejects.toMatchObject({
      code: 'invalid-argument',
    })
  })

  test('is restored after its key is deleted and after its lease expires', async () => {
    const { service, events } = await view({ protectThreshold: false })
    const { registration, worker } = await server('a')
    await sim.settle(operator().kv.delete('services/orders/a'))
    await sim.until('the instance is back', () => events.length === 3)
    const lease = (await sim.settle(worker.client.kv.get(registration.key)))!.lease
    await sim.settle(operator().lease.revoke(lease))
    await sim.until('the instance is back', () => events.length === 5)
    expect(events).toEqual(['up a', 'down a', 'up a', 'down a', 'up a'])
    expect(ids(service)).toEqual(['a'])
  })

  test('disappears after the TTL of a crashed process, but not after a short disconnection', async () => {
    const { service } = await view()
    await server('a')
    const b = await server('b')
    await sim.until('both changes are reported', () => service.instances().length === 2)
    sim.cut(b.worker)
    await sim.run(8_000)
    sim.heal()
    await sim.run(10_000)
    expect(ids(service)).toEqual(['a', 'b'])
    const diedAtMs = sim.now
    sim.kill(b.worker)
    await sim.until('the instance is gone', () => service.instances().length === 1, 30_000)
    expect(sim.now - diedAtMs).toBeLessThanOrEqual(16_000)
    expect(ids(service)).toEqual(['a'])
  })

  test('is restored after a long disconnection', async () => {
    const { service, events } = await view({ protectThreshold: false })
    const { worker } = await server('a')
    sim.cut(worker)
    await sim.until('the instance is gone', () => service.instances().length === 0, 30_000)
    sim.heal()
    await sim.until('the instance is back', () => service.instances().length === 1, 30_000)
    expect(events).toEqual(['up a', 'down a', 'up a'])
  })

  test('is removed by pause(), and restored by resume()', async () => {
    const { registration } = await server('a')
    await sim.settle(registration.pause())
    expect(await sim.keys()).toEqual([])
    await sim.settle(registration.update({ weight: 3 }))
    expect(await sim.keys()).toEqual([])
    await sim.settle(registration.resume())
    expect(await stored('a')).toMatchObject({ weight: 3 })
  })

  test('belongs to the later of two processes with the same id', async () => {
    const first = await server('a', { port: 1 })
    const absent: string[] = []
    first.registration.on('absent', ({ reason }) => absent.push(reason))
    const worker = sim.worker('again')
    const registry = new Registry(worker.client, 'services')
    const given = { name: 'orders', id: 'a', address: '10.0.0.7', port: 2 }
    await sim.settle(registry.register(given))
    await sim.run(30_000)
    expect(await stored('a')).toMatchObject({ Addr: '10.0.0.7:2' })
    expect(absent).toEqual(['taken'])
    expect(first.registration.registered).toBe(false)
    await sim.settle(first.registry.close())
    expect(await stored('a')).toMatchObject({ Addr: '10.0.0.7:2' })
  })

  test('shares a lease with the other instances of its process', async () => {
    const { registry, worker } = await server('a')
    await sim.settle(registry.register({ name: 'users', address: 'h', port: 1 }))
    expect(worker.calls.get('LeaseGrant')).toBe(1)
    expect(worker.calls.get('Txn')).toBe(2)
    await sim.settle(registry.close())
    expect(await sim.keys()).toEqual([])
  })
})

describe('registering', () => {
  test('waits for the store, and leaves nothing behind when it fails', async () => {
    const worker = sim.worker('w')
    const registry = new Registry(worker.client, 'services')
    sim.cut(worker)
    const given = { name: 'orders', address: '10.0.0.7', port: 8080 }
    const failure = await sim.failure(registry.register(given, { timeoutMs: 3_000 }))
    expect(failure.code).toBe('unavailable')
    const patient = registry.register(given)
    sim.heal()
    const registration = await sim.settle(patient)
    await sim.run(5_000)
    expect(await sim.keys()).toEqual([registration.key])
  })

  test('fails at its time limit if the store is unreachable, and can be retried', async () => {
    const { worker, registry } = await server('a')
    sim.cut(worker)
    const given = { name: 'orders', id: 'b', address: '10.0.0.7', port: 8080 }
    const beganMs = sim.now
    const failure = await sim.failure(registry.register(given, { timeoutMs: 1_000 }))
    expect(failure.code).toBe('unavailable')
    expect(sim.now - beganMs).toBeLessThanOrEqual(2_500)
    const again = registry.register(given)
    sim.heal()
    await sim.settle(again)
    await sim.run(20_000)
    expect(await stored('b')).toMatchObject({ id: 'b', status: 'up' })
  })

  test('the same instance twice in one registry is rejected', async () => {
    const { registry, registration } = await server('a')
    const again = registry.register(registration.instance)
    await expect(again).rejects.toMatchObject({ code: 'already-exists' })
    await sim.settle(registration.close())
    await sim.settle(registry.register(registration.instance))
    await sim.settle(registry.close())
    await expect(registry.register(registration.instance)).rejects.toMatchObject({ code: 'closed' })
    expect(() => registry.service('orders')).toThrow(expect.objectContaining({ code: 'closed' }))
  })

  test.each(['', 'services/'])("under the prefix '%s' is rejected", (prefix) => {
    expect(() => new Registry(watcher.client, prefix)).toThrow(
      expect.objectContaining({ code: 'invalid-argument' }),
    )
  })

  test.each([0, -1, 1.5])('with a TTL of %d s is rejected', async (ttlSeconds) => {
    const make = async () => {
      const registry = new Registry(watcher.client, 'services', { ttlSeconds })
      await registry.register({ name: 'a', address: 'h', port: 1 })
    }
    expect((await sim.failure(make())).code).toBe('invalid-argument')
  })
})

describe('draining', () => {
  /** Records the steps of a drain, in order. */
  async function drained(registration: Registration, idle: () => Promise<unknown>) {
    const { service, events } = await view()
    service.on('change', ({ weight }) => events.push(`weight ${weight}`))
    const draining = registration.drain({ waitMs: 1_000, timeoutMs: 5_000, idle }).then(() => {
      events.push('drained')
    })
    await sim.settle(draining)
    await sim.until('the removal is reported', () => events.includes('down a'))
    return events
  }

  test('writes its status, waits for clients and requests, and deletes the key', async () => {
    const { registration } = await server('a')
    const beganAtMs = sim.now
    let idleAtMs = 0
    const events = await drained(registration, async () => {
      idleAtMs = sim.now
      expect(await stored('a')).toMatchObject({ status: 'draining', weight: 0 })
    })
    expect(idleAtMs - beganAtMs).toBeGreaterThanOrEqual(1_000)
    expect(events.filter((one) => one !== 'drained')).toEqual([
      'up a',
      'a is draining',
      'weight 0',
      'a is down',
      'weight 0',
      'down a',
    ])
    expect(await sim.keys()).toEqual([])
    await sim.settle(registration.drain())
    await expect(registration.update({ status: 'up' })).rejects.toMatchObject({ code: 'closed' })
  })

  test('finishes even if requests never complete, or if `idle` fails', async () => {
    const { registration } = await server('a')
    const beganAtMs = sim.now
    await drained(registration, () => new Promise(() => {}))
    expect(sim.now - beganAtMs).toBeLessThan(7_000)
    const b = await server('b')
    await sim.settle(b.registration.drain({ waitMs: 0, idle: () => Promise.reject(new Error()) }))
    expect(await sim.keys()).toEqual([])
  })

  test('calls `idle` once for a registry, and logs why it failed', async () => {
    const warnings: string[] = []
    const { client } = sim.worker('w', { ...silentLog, warn: (line) => warnings.push(line) })
    const registry = new Registry(client, 'services')
    for (const name of ['a', 'b'])
      await sim.settle(registry.register({ name, address: 'h', port: 1 }))
    let calls = 0
    await sim.settle(registry.drain({ idle: () => Promise.reject(new Error(`call ${++calls}`)) }))
    expect(calls).toBe(1)
    expect(warnings[0]).toMatch(/idle\(\) failed: Error: call 1/)
  })

  test('finishes immediately when it is aborted', async () => {
    const { registration } = await server('a')
    const beganAtMs = sim.now
    const idle = () => new Promise(() => {})
    const signal = AbortSignal.abort()
    await sim.settle(registration.drain({ waitMs: 20_000, idle, signal }))
    expect(sim.now - beganAtMs).toBeLessThan(1_000)
  })

  test('finishes even if the store is unreachable', async () => {
    const { registry, worker } = await server('a')
    sim.cut(worker)
    const draining = registry.drain({ waitMs: 100, timeoutMs: 2_000 })
    await sim.settle(draining)
    sim.heal()
    await sim.run(20_000)
    expect(await sim.keys()).toEqual([])
  })

  test('rejects changes to the instance', async () => {
    const { registration } = await server('a')
    const draining = registration.drain({ waitMs: 500 })
    await expect(registration.update({ status: 'up' })).rejects.toMatchObject({
      code: 'failed-precondition',
    })
    await sim.settle(draining)
  })
})

describe('the last instance', () => {
  const isPicked = (service: Service) => service.pickable().length > 0

  test.each<[string, (registration: Registration) => Promise<unknown>]>([
    ['pause()', (one) => one.pause()],
    ['close()', (one) => one.close()],
    ['drain()', (one) => one.drain({ waitMs: 50_000 })],
    ['the status draining', (one) => one.update({ status: 'draining' })],
    ['a change that the view does not accept', (one) => one.update({ metadata: { off: '' } })],
    ['pause() and an update', (one) => Promise.all([one.pause(), one.update({ status: 'up' })])],
    [
      'pause(), resume() and pause()',
      (one) => Promise.allSettled([one.pause(), one.resume(), one.pause()]),
    ],
  ])('is not picked after %s, nor is one that crashed earlier', async (_, leave) => {
    const [{ registration }, crashed] = [await server('a'), await server('b')]
    const { service } = await view({ accepts: ({ metadata }) => !('off' in metadata) })
    sim.kill(crashed.worker)
    await sim.until('b is gone', () => ids(service).join() === 'a', 30_000)
    const leaving = leave(registration)
    await sim.run(1_000)
    expect(() => service.pick()).toThrow(expect.objectContaining({ code: 'unavailable' }))
    await sim.settle(leaving)
    await sim.run(1_000)
    expect(isPicked(service)).toBe(false)
  })

  test('is picked while it drains with pickDraining', async () => {
    const { registration } = await server('a')
    await sim.settle(registration.update({ status: 'draining' }))
    expect(isPicked((await view({ pickDraining: true })).service)).toBe(true)
  })

  test.each([true, false])(
    'is picked again after resume() (pause() awaited: %s)',
    async (waits) => {
      const { registration } = await server('a')
      const { service } = await view()
      const pausing = registration.pause()
      if (waits) await sim.settle(pausing)
      expect(registration.instance.status).toBe('up')
      await sim.settle(Promise.all([pausing, registration.resume()]))
      await sim.run(1_000)
      expect(service.pick().instance).toEqual(registration.instance)
    },
  )
})

describe('an address', () => {
  async function register(address: string) {
    const warnings: string[] = []
    const { client } = sim.worker('w', { ...silentLog, warn: (line) => warnings.push(line) })
    const registry = new Registry(client, 'services')
    const given = { name: 'orders', address, port: 80 }
    const { instance } = await sim.settle(registry.register(given))
    await sim.settle(registry.register(given))
    return { address: instance.address, warnings }
  }

  test.each([
    ...['0.0.0.0', '0', '::', '::0', '0:0:0:0:0:0:0:0', '[::]', '::ffff:0.0.0.0', '*'].map(
      (address) => [address, 'all interfaces'],
    ),
    ['10.0.0.7:8080', 'contains a port'],
    ['orders.internal:8080', 'contains a port'],
    ['fe80::1%eth0', 'has a zone'],
    ['fe80::1', 'link-local'],
    ['10.0.0.256', 'not a host name'],
    ['http:orders', 'not a host name'],
    ['user@orders', 'not a host name'],
    ['undefined', 'not a host name'],
  ])('%s is registered with one warning', async (address, problem) => {
    expect((await register(address!)).warnings).toEqual([expect.stringContaining(problem!)])
  })

  test.each(['10.0.0.7', 'localhost', 'Pod_7.internal.', '::1', '[2001:db8::1]'])(
    '%s is registered without a warning',
    async (address) => {
      expect(await register(address)).toEqual({
        address: address.replace(/[[\]]/g, ''),
        warnings: [],
      })
    },
  )

  test.each(['', ' ', 'http://orders', '10.0.0.0/8', '[::1]:80'])("'%s' is refused", (address) =>
    expect(register(address)).rejects.toThrow(/without a scheme, port or path/),
  )
})

describe('a view', () => {
  test.each(ODD_THROWN_VALUES)('reports %s thrown by accepts, and continues', async (_, create) => {
    await server('a')
    const accepts = ({ id }: Instance) => {
      if (id === 'a') throw create()
      return true
    }
    const { service, events } = await view({ accepts })
    await server('b')
    await sim.until('b is up', () => ids(service).join() === 'b')
    expect(events).toEqual(['invalid services/orders/a', 'up b'])
  })

  test('reports an async accepts', async () => {
    await server('a')
    const { events } = await view({ accepts: (() => Promise.reject(new Error())) as never })
    expect(events).toEqual(['invalid-argument', 'up a'])
  })

  test('does not count work that its caller cancelled as a failure', async () => {
    await server('a')
    await server('b')
    const { service } = await view({ ejection: { failures: 1 } })
    const fail = (signal: AbortSignal) =>
      sim.failure(service.using(() => Promise.reject(undefined), { signal }))
    await fail(AbortSignal.abort('the visitor left'))
    expect(service.ejected).toEqual([])
    await fail(AbortSignal.abort(new DOMException('', 'TimeoutError')))
    expect(service.ejected).toHaveLength(1)
  })

  test('takes one list request and one watch, and no request per pick', async () => {
    await server('a')
    const { service } = await view()
    const { id } = service.pick().instance
    expect(id).toBe('a')
    expect(watcher.calls.get('Range')).toBe(1)
    expect(watcher.calls.get('Watch')).toBe(1)
    await server('b')
    await sim.until('the change is reported', () => service.instances().length === 2)
    expect(watcher.events.count).toBe(1)
    expect(watcher.calls.get('Range')).toBe(1)
  })

  test('finds instances that Go programs have registered, and ignores invalid values', async () => {
    const { service, events } = await view()
    const { kv } = operator()
    await sim.settle(kv.put('services/orders/go', '{"Addr":"10.0.0.8:80"}'))
    await sim.settle(kv.put('services/orders/poison', '{"Addr":'))
    await sim.settle(kv.put('services/orders-too/x', '{"Addr":"10.0.0.9:80"}'))
    await sim.until('both values are reported', () => events.length === 2)
    expect(events).toEqual(['up go', 'invalid services/orders/poison'])
    expect(service.pick().hostPort).toBe('10.0.0.8:80')
    await sim.settle(kv.put('services/orders/go', 'nonsense'))
    await sim.until('both values are reported', () => events.length === 4)
    expect(events.slice(2)).toEqual(['invalid services/orders/go', 'down go'])
  })

  test('keeps its list while the store is unreachable, and then catches up', async () => {
    const a = await server('a')
    const { service, events } = await view()
    sim.cut(watcher)
    await sim.settle(a.registration.close())
    await server('b')
    await sim.run(120_000)
    expect(ids(service)).toEqual(['a'])
    expect(service.pick().instance.id).toBe('a')
    expect(service.connected).toBe(false)
    sim.heal()
    await sim.until('the view is up to date', () => ids(service).join() === 'b', 60_000)
    expect(events.filter((one) => one.includes('connected'))).toEqual([
      'disconnected',
      'reconnected',
    ])
  })

  test('catches up after a compaction', async () => {
    const a = await server('a')
    const { service, events } = await view()
    sim.cut(watcher)
    await sim.run(20_000)
    await sim.settle(a.registration.close())
    await server('b')
    const { kv } = operator()
    const { revision } = await sim.settle(kv.put('x', ''))
    await sim.settle(kv.compact(revision))
    sim.heal()
    await sim.until('the view is up to date', () => ids(service).join() === 'b', 60_000)
    // The order of events from a list is not defined, but the view was never empty.
    expect(events).toEqual(['up a', 'disconnected', 'reconnected', 'up b', 'down a'])
  })

  test('keeps instances for a while if they all vanish at once', async () => {
    const [a, b] = [await server('a'), await server('b')]
    const { service } = await view({ protectMs: 30_000 })
    sim.kill(a.worker)
    sim.kill(b.worker)
    await sim.until('both keys have vanished', () => service.protecting, 60_000)
    await sim.run(1_000)
    expect(ids(service)).toEqual(['a', 'b'])
    expect(await sim.keys()).toEqual([])
    await sim.until('the vanished instances expire', () => !service.protecting, 31_000)
    expect(ids(service)).toEqual([])
    expect(() => service.pick()).toThrow(expect.objectContaining({ code: 'unavailable' }))
  })

  test('does not keep the only instance when it closes', async () => {
    const { registration } = await server('a')
    const { service } = await view()
    await sim.settle(registration.close())
    await sim.until('the instance is gone', () => service.instances().length === 0)
    expect(service.protecting).toBe(false)
  })

  test('reports too many instances, and retries', async () => {
    const { kv } = operator()
    for (const id of ['a', 'b', 'c'])
      await sim.settle(kv.put(`services/orders/${id}`, `{"Addr":"${id}:80"}`))
    const service = new Registry(watcher.client, 'services').service('orders', { instancesMax: 2 })
    const events: string[] = []
    service.on('error', ({ code }) => events.push(code))
    expect((await sim.failure(service.ready())).code).toBe('too-many-keys')
    await sim.settle(kv.delete('services/orders/a'))
    await sim.until('the view is ready', () => service.isReady, 60_000)
    expect(ids(service)).toEqual(['b', 'c'])
    await sim.settle(kv.put('services/orders/a', '{"Addr":"a:80"}'))
    const errors = events.length
    await sim.until('another error is reported', () => events.length > errors, 60_000)
    expect(ids(service)).toEqual(['b', 'c'])
    expect(service.connected).toBe(false)
    await sim.settle(kv.delete('services/orders/c'))
    await sim.until('the view is up to date', () => ids(service).join() === 'a,b', 60_000)
    expect(service.connected).toBe(true)
    service.close()
  })

  test('cannot be picked from before it is ready or after it is closed', async () => {
    const service = new Registry(watcher.client, 'services').service('orders')
    expect(() => service.pick()).toThrow(expect.objectContaining({ code: 'failed-precondition' }))
    expect(service.instances()).toEqual([])
    await sim.settle(service.ready())
    service.close()
    service.close()
    expect(() => service.pick()).toThrow(expect.objectContaining({ code: 'closed' }))
    await expect(service.ready()).rejects.toMatchObject({ code: 'closed' })
  })

  test('stops waiting when aborted', async () => {
    sim.cut(watcher)
    const service = new Registry(watcher.client, 'services').service('orders')
    expect((await sim.failure(service.ready({ timeoutMs: 500 }))).code).toBe('unavailable')
    const aborted = service.ready({ signal: AbortSignal.abort() })
    expect((await sim.failure(aborted)).code).toBe('cancelled')
    service.close()
  })

  test.each<[string, ServiceOptions]>([
    ['', {}],
    ['a/b', {}],
    ['orders', { protectThreshold: 2 }],
    ['orders', { protectMs: -1 }],
    ['orders', { instancesMax: 0 }],
  ])("of the service '%s' with the options %j is rejected", (name, options) => {
    const registry = new Registry(watcher.client, 'services')
    expect(() => registry.service(name, options)).toThrow(
      expect.objectContaining({ code: 'invalid-argument' }),
    )
  })

  test('includes only accepted instances', async () => {
    await server('a', { version: '1' })
    const b = await server('b', { version: '2' })
    const { service, events } = await view({ accepts: ({ version }) => version === '2' })
    expect(ids(service)).toEqual(['b'])
    await server('c', { version: '1' })
    await sim.settle(b.registration.update({ status: 'draining' }))
    await sim.until('the change is reported', () => events.length === 2)
    expect(events).toEqual(['up b', 'b is draining'])
  })

  test('runs work on an instance, and counts its failures', async () => {
    await server('a')
    await server('b')
    const { service } = await view({ ejection: { failures: 2 } })
    for (let i = 0; i < 6; i++)
      await service
        .using(({ id }) => {
          if (id === 'a') throw new RangeError('mine')
          return id
        })
        .catch((error) => expect(error).toBeInstanceOf(RangeError))
    expect(service.ejected).toEqual(['a'])
  })
})
