/**
 * Rebuilds the view of each recipe from its events alone, and compares the two after each step of a
 * random sequence of changes, cuts, outages, pauses and revoked leases.
 */

import { isDeepStrictEqual } from 'node:util'
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { CLOSE_TIMEOUT_MS } from '../../recipes/core/waiting/time-limit.js'
import {
  Config,
  ConfigTree,
  ElectionObserver,
  GroupMembership,
  LeaderSelector,
  type LeaderTerm,
  Partitioner,
  PersistentNode,
  Registry,
  rendezvous,
} from '../../recipes/index.js'
import { listSeeds } from '../support/depth.js'
import { SeededRandom } from '../support/random.js'
import { RecipeSimulation, type Worker } from '../support/simulated-cluster/recipe-simulation.js'

let sim: RecipeSimulation
beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

interface Subject {
  /** Returns the view, and the copy that its events have built. */
  compare(): [view: unknown, copy: unknown]
  /** Changes something. The number is random. */
  change(value: number): unknown
  close?(): unknown
}

const STEPS = 40
const SHARDS = Array.from({ length: 12 }, (_, i) => `shard-${i}`)
const ttlSeconds = 4
const ignore = () => {}

async function followConfig(config: Config<unknown> | ConfigTree<unknown>) {
  await config.ready()
  const copy = { value: config.get() }
  config.on('change', ({ value }) => Object.assign(copy, { value }))
  return (): [unknown, unknown] => [config.get(), copy.value]
}

function changeMembership(group: GroupMembership<number>, value: number) {
  return value % 4 === 0 ? group.leave() : group.update(value).catch(() => group.join(value))
}

const SUBJECTS: Record<string, (client: Client, id: string) => Promise<Subject>> = {
  async cache(client, id) {
    const cache = client.cache('cache/', { decode: (kv) => kv.text() })
    await cache.ready()
    const copy = new Map(cache.entries())
    cache.on('change', ({ keyString, after }) =>
      after === undefined ? copy.delete(keyString) : copy.set(keyString, after),
    )
    return {
      compare: () => [new Map(cache.entries()), copy],
      change: (n) =>
        n % 3 ? client.kv.put(`cache/${n % 5}`, id) : client.kv.delete(`cache/${n % 5}`),
    }
  },

  config: async (client) => ({
    compare: await followConfig(new Config<unknown>(client, 'config', { default: -1 })),
    change: (n) =>
      n % 4 ? client.kv.put('config', n % 3 ? `${n}` : '{') : client.kv.delete('config'),
  }),

  tree: async (client) => ({
    compare: await followConfig(new ConfigTree<unknown>(client, 'tree', { default: {} })),
    change: (n) =>
      n % 3 ? client.kv.put(`tree/k${n % 2}`, `${n}`) : client.kv.delete(`tree/k${n % 2}`),
  }),

  async group(client, memberId) {
    const group = new GroupMembership<number>(client, 'group', { memberId, ttlSeconds })
    await group.ready()
    const list = () => new Map(group.members().map(({ id, payload }) => [id, payload]))
    const copy = { members: list(), token: undefined as number | undefined }
    group.on('join', ({ member }) => copy.members.set(member.id, member.payload))
    group.on('update', ({ member }) => copy.members.set(member.id, member.payload))
    group.on('leave', ({ member }) => copy.members.delete(member.id))
    group.on('present', ({ fencingToken }) => Object.assign(copy, { token: fencingToken }))
    group.on('absent', () => Object.assign(copy, { token: undefined }))
    await group.join(1)
    return {
      compare: () => [{ members: list(), token: group.fencingToken }, copy],
      change(n) {
        // The caller of leave() knows, and `absent` follows when the key has been deleted.
        if (n % 4 === 0) copy.token = undefined
        return changeMembership(group, n)
      },
    }
  },

  async partitioner(client, memberId) {
    const group = new GroupMembership<number>(client, 'shards', { memberId, ttlSeconds })
    const partitioner = new Partitioner(group, { weightOf: ({ payload }) => payload % 3 })
    // A worker that starts or stops twice leaves a count other than 0 or 1.
    const counts = SHARDS.map(() => 0)
    const read = () => SHARDS.map((shard) => Number(partitioner.mine(shard)))
    let asked = [...counts]
    partitioner.on('moved', (move) => {
      asked = read()
      for (const [i, shard] of SHARDS.entries()) {
        const { from, to } = move.of(shard)
        counts[i]! += Number(to === memberId) - Number(from === memberId)
      }
    })
    await partitioner.ready()
    await group.join(1)
    // After `leave()`, the workers go on until the key is gone and the list has had time to show it.
    let heldUntilMs = Number.POSITIVE_INFINITY
    group.on('present', () => {
      heldUntilMs = Number.POSITIVE_INFINITY
    })
    group.on('absent', ({ reason }) => {
      heldUntilMs = reason === 'stopped' ? client.clock.now() + CLOSE_TIMEOUT_MS : 0
    })
    return {
      compare() {
        const mine = read()
        const isLeaving = !group.joined && client.clock.now() <= heldUntilMs
        const allow = (copy: number[]) =>
          mine.map((one, i) => one || Number(isLeaving && copy[i] === 1))
        return [[asked, counts].map(allow), [asked, counts]]
      },
      change: (n) => changeMembership(group, n),
      close: () => group.leave(),
    }
  },

  async routingTable(client, memberId) {
    const group = new GroupMembership<number>(client, 'routes', { memberId, ttlSeconds })
    const partitioner = new Partitioner(group)
    const read = () => SHARDS.map((shard) => partitioner.ownerOf(shard))
    await group.join(1)
    await partitioner.ready()
    let table = read()
    partitioner.on('moved', () => {
      table = read()
    })
    // Whatever has happened to this process, `ownerOf` follows the list alone.
    const compute = () => SHARDS.map((shard) => rendezvous(group.members(), shard, 1)[0])
    return {
      compare: () => [
        [read(), compute()],
        [table, table],
      ],
      change: (n) => changeMembership(group, n),
    }
  },

  async node(client, id) {
    const node = new PersistentNode(client, `node/${id}`, 0, { ttlSeconds })
    const copy = { token: undefined as number | undefined }
    node.on('present', ({ fencingToken }) => Object.assign(copy, { token: fencingToken }))
    node.on('absent', () => Object.assign(copy, { token: undefined }))
    await node.start()
    return {
      compare: () => [node.fencingToken, copy.token],
      change: (n) => [() => node.pause(), () => node.resume(), () => node.update(n)][n % 3]!(),
      close: () => node.close(),
    }
  },

  async selector(client) {
    const selector = new LeaderSelector(client, 'leader', { ttlSeconds })
    let term: LeaderTerm | undefined
    let finish = ignore
    selector.on('elected', (elected) => {
      term = elected
    })
    selector.on('lost', () => {
      term = undefined
    })
    selector.start(async ({ signal }) => {
      await new Promise<void>((resolve) => {
        finish = resolve
        signal.addEventListener('abort', () => resolve())
      })
      if (signal.reason?.code !== 'lost') term = undefined
    })
    return {
      compare: () => [selector.leads, term !== undefined],
      change: () => finish(),
      close: () => selector.close(),
    }
  },

  async service(client, id) {
    const registry = new Registry(client, 'services', { ttlSeconds })
    const service = registry.service('s')
    const copy = new Map<string, unknown>()
    service.on('up', (instance) => copy.set(instance.id, instance))
    service.on('change', (instance) => copy.set(instance.id, instance))
    service.on('down', (instance) => copy.delete(instance.id))
    const own = await registry.register({ name: 's', id, address: id, port: 1 })
    return {
      compare: () => [new Map(service.instances().map((one) => [one.id, one])), copy],
      change: (n) => own.update({ weight: 1 + (n % 9) }),
    }
  },
}

async function causeFault(random: SeededRandom, worker: Worker, { kv, lease }: Client) {
  const { members } = sim
  const machine = members.machines[0]!
  const kind = random.int(8)
  if (kind === 0) sim.cut(worker)
  else if (kind === 1) sim.heal()
  else if (kind === 2) {
    await members.kill(machine)
    return () => members.boot(machine)
  } else if (kind === 3) {
    worker.clock.pause()
    await sim.run(random.int(8_000))
    worker.clock.resume()
  } else if (kind === 4) {
    const leases = await sim.settle(lease.list())
    for (const id of leases) if (random.int(2)) await sim.settle(lease.revoke(id).catch(ignore))
  } else if (kind === 5) {
    await sim.settle(
      kv.delete({ prefix: `${['group', 'shards', 'node', 'leader'][random.int(4)]}/` }),
    )
    await sim.settle(
      kv.compact(await sim.settle(kv.getAll('none').then((all) => all.revision))).catch(ignore),
    )
  }
  return undefined
}

/** In this seed, the list shows a join only after the lease of that join was lost. */
const LOST_JOIN_SEED = 10_145_700
const SEEDS = new Set([...listSeeds(3, 60), LOST_JOIN_SEED])

test.each([...SEEDS])('events rebuild every view, with the seed %i', async (seed) => {
  const random = new SeededRandom(seed)
  const workers = ['a', 'b', 'c'].map((name) => sim.worker(name))
  const operator = sim.worker('operator', undefined, 'off', { timeoutMs: 60_000 }).client
  const subjects = new Map<string, Subject>()
  for (const { client, name } of workers)
    for (const [kind, start] of Object.entries(SUBJECTS))
      subjects.set(`${kind} of ${name}`, await sim.settle(start(client, name)))
  const observer = new ElectionObserver(workers[0]!.client, 'leader')
  let observed: number | undefined
  void (async () => {
    for await (const leader of observer.observe()) observed = leader?.fencingToken
  })().catch(ignore)

  const runAndCompare = async (ms: number) => {
    for (let leftMs = ms; leftMs > 0; leftMs -= 500) {
      await sim.run(Math.min(leftMs, 500))
      const pairs = [...subjects].map(([name, subject]) => [name, subject.compare()] as const)
      expect(pairs.filter(([, [view, copy]]) => !isDeepStrictEqual(view, copy))).toEqual([])
    }
  }
  for (let step = 0; step < STEPS; step++) {
    const recover = await causeFault(random, workers[random.int(workers.length)]!, operator)
    for (const subject of subjects.values())
      if (random.int(3) === 0) Promise.resolve(subject.change(random.int(1_000))).catch(ignore)
    await runAndCompare(1 + random.int(6_000))
    await recover?.()
  }
  sim.heal()
  await sim.run(15_000)
  expect((await sim.settle(observer.leader()))?.fencingToken).toBe(observed)
  sim.cut(workers[0]!)
  for (const subject of subjects.values()) Promise.resolve(subject.close?.()).catch(ignore)
  await runAndCompare(5_000)
})
