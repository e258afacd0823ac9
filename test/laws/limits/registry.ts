/** The limits of registries, views of services, health checks, partitions and the inspector. */

import {
  checkAll,
  GroupMembership,
  type HealthCheckOptions,
  Inspector,
  Partitioner,
  Registry,
  RendezvousOrder,
  rendezvous,
  type ServiceOptions,
} from '../../../recipes/index.js'
import { ADDRESS } from '../calls/registry.js'
import type { Scene } from '../scene.js'
import {
  count,
  countRunning,
  countSuccesses,
  DEMAND,
  hang,
  holds,
  lasts,
  ms,
  type Probes,
  repeat,
  runsFor,
  seconds,
  startWorker,
} from './probe.js'

const registry = (s: Scene) => new Registry(s.keyspace, s.name)
const register = (one: Registry, i = 0) => one.register({ name: 'a', ...ADDRESS, port: 8_000 + i })
const NAMES = Array.from({ length: DEMAND }, (_, i) => `${i}`)

async function view(s: Scene, length: number, options: ServiceOptions = {}) {
  const one = registry(s)
  await repeat(length, (i) => register(one, i))
  const service = one.service('a', options)
  await service.ready()
  return service
}

/** Returns functions for one of two instances. */
async function eject(s: Scene, ejection: object) {
  const service = await view(s, 2, { ejection: { failures: 1, ...ejection } })
  const { id } = service.instances()[0]!
  /** Lets a request to it fail. Returns false if it is ejected. */
  const fail = () =>
    [0, 1].some(() => {
      const picked = service.pick()
      picked.done(picked.instance.id === id ? new Error('The request has failed') : undefined)
      return picked.instance.id === id
    })
  return { fail, waitForReturn: () => holds(s, () => !fail()) }
}

/** Runs health checks on one instance. */
async function check(s: Scene, options: HealthCheckOptions, isHealthy: (isUp: boolean) => boolean) {
  const service = await view(s, 1)
  checkAll(service, () => isHealthy(service.ejected.length === 0), { everyMs: 100, ...options })
  await s.bed.sleep(100 * (DEMAND + 10))
}

/** Returns a view whose only instance has lost its lease. */
async function viewVanished(s: Scene, options: ServiceOptions, fault: 'block' | 'end') {
  const worker = startWorker(s)
  await register(new Registry(worker.client, s.name, { ttlSeconds: 2, releaseOn: 'expiry' }))
  const service = registry(s).service('a', options)
  await service.ready()
  worker.clock[fault]()
  await s.until(async () => (await s.keyspace.kv.count({ prefix: s.name })) === 0)
  return service
}

export const REGISTRY_PROBES: Probes = {
  'RegistryOptions.ttlSeconds': seconds(async (s, ttlSeconds) => {
    const worker = startWorker(s)
    await register(new Registry(worker.client, s.name, { ttlSeconds, releaseOn: 'expiry' }))
    s.bed.sim.kill(worker)
    return holds(s, () => s.keyspace.kv.count({ prefix: s.name }))
  }),
  'DrainOptions.waitMs': ms(async (s, waitMs) =>
    lasts(s, (await register(registry(s))).drain({ waitMs })),
  ),
  'DrainOptions.timeoutMs': ms(async (s, timeoutMs) =>
    lasts(s, (await register(registry(s))).drain({ waitMs: 0, idle: hang, timeoutMs })),
  ),
  'RouteOptions.waitMs (resolve)': ms((s, waitMs) => lasts(s, s.app.resolve(s.name, { waitMs }))),
  'RouteOptions.waitMs (fetch)': ms((s, waitMs) =>
    lasts(s, s.app.fetch(`http://${s.name}/`, { waitMs })),
  ),
  'ServiceOptions.instancesMax': count(
    async (s, instancesMax) =>
      (await view(s, Math.min(instancesMax, DEMAND), { instancesMax })).instances().length,
  ),
  'ServiceOptions.protectMs': ms(async (s, protectMs) => {
    const service = await viewVanished(s, { protectMs }, 'end')
    return holds(s, () => service.pickable().length)
  }),
  'EjectionOptions.failures': count(async (s, failures) =>
    countSuccesses((await eject(s, { failures })).fail),
  ),
  'EjectionOptions.backoffMinMs': ms(async (s, backoffMinMs) => {
    const { fail, waitForReturn } = await eject(s, { backoffMinMs })
    fail()
    return waitForReturn()
  }),
  'EjectionOptions.backoffMaxMs': ms(async (s, backoffMaxMs) => {
    const { fail, waitForReturn } = await eject(s, { backoffMaxMs })
    fail()
    for (let i = 0; i < 3; i++) await waitForReturn()
    return waitForReturn()
  }),
  'EjectionOptions.shareMax': count(
    async (s, percent) => {
      const service = await view(s, 20, { ejection: { failures: 1, shareMax: percent / 100 } })
      for (let i = 0; i < 40; i++) service.pick().done(new Error('The request has failed'))
      return 5 * service.ejected.length
    },
    { max: 95, demand: 95, slack: 5 },
  ),
  'HealthCheckOptions.everyMs': ms(async (s, everyMs) => {
    let checks = 0
    checkAll(await view(s, 1), () => ++checks > 0, { everyMs })
    return holds(s, () => checks < 2)
  }),
  'HealthCheckOptions.timeoutMs': ms(async (s, timeoutMs) => {
    const service = await view(s, 1)
    return runsFor(s, (run) =>
      checkAll(service, (_, signal) => run(signal).then(() => true), { timeoutMs, everyMs: 100 }),
    )
  }),
  'HealthCheckOptions.failures': count(async (s, failures) => {
    let checks = 0
    await check(s, { failures }, (isUp) => isUp && ++checks < 0)
    return checks
  }),
  'HealthCheckOptions.successes': count(async (s, successes) => {
    let checks = 0
    await check(s, { failures: 1, successes }, (isUp) => (isUp ? checks > 0 : ++checks > 0))
    return checks
  }),
  'HealthCheckOptions.concurrency': count((s, concurrency) =>
    countRunning(s, async (run) =>
      checkAll(await view(s, DEMAND), run, { concurrency, everyMs: 100, timeoutMs: 60_000 }),
    ),
  ),
  'rendezvous(n)': count(async (s, n) => rendezvous(NAMES, s.name, n).length),
  'RendezvousOrder.owners(n)': count(
    async (s, n) => new RendezvousOrder(NAMES).owners(s.name, n).length,
  ),
  'Partitioner.ownersOf(n)': count(
    async (s, n) => {
      const groups = NAMES.slice(0, 4).map(
        (memberId) => new GroupMembership(s.keyspace, s.name, { memberId }),
      )
      await Promise.all(groups.map((group) => group.join('')))
      const partitioner = new Partitioner(groups[0]!)
      await partitioner.ready()
      await s.bed.sleep(2_000)
      return partitioner.ownersOf(s.name, n).length
    },
    { demand: 4 },
  ),
  'InspectListOptions.limit': count(async (s, limit) => {
    await repeat(DEMAND, (i) => s.app.lock(`${i}`))
    return (await new Inspector(s.client).locks({ limit })).items.length
  }),
}
