/**
 * Watches and caches on a real cluster while members crash, the client is disconnected from them,
 * and the history is compacted: every change is reported once and in order, and the result equals
 * the store.
 */

import { describe, expect, test } from '@jest/globals'
import { cleanups } from '../../test/support/cleanups.js'
import { listSeeds } from '../../test/support/depth.js'
import { SeededRandom } from '../../test/support/random.js'
import { startTestCluster, type TestCluster } from '../../testing/index.js'
import { type Client, ConclaveError, connect, op, type WatchEvent } from '../index.js'

const PREFIX = 'k/'
const KEYS = 24
const ROUNDS = 6
const TXNS_PER_ROUND = 25

/** State reconstructed from the reported events: the mod revision of each key. */
class ReportedState {
  readonly keys = new Map<string, number>()
  readonly problems: string[] = []
  /** Revision of the last event that was not synthetic. */
  last = 0

  apply({ type, kv, synthetic }: WatchEvent): void {
    const { keyString: key, modRevision } = kv
    if (!synthetic && modRevision < this.last)
      this.problems.push(`${modRevision} after ${this.last}`)
    if (!synthetic) this.last = modRevision
    const known = this.keys.get(key)
    if (known !== undefined && known >= modRevision)
      this.problems.push(
        `${key} at ${modRevision} after ${known}${synthetic ? ' (synthetic)' : ''}`,
      )
    if (type === 'put') this.keys.set(key, modRevision)
    else if (!this.keys.delete(key)) this.problems.push(`${key} was deleted but did not exist`)
  }
}

/** Reads the mod revisions of all keys from the store. */
const readStore = async (client: Client) => {
  const { kvs, revision } = await retry(() => client.kv.getAll(PREFIX))
  return { revision, keys: kvs.map((kv) => [kv.keyString, kv.modRevision] as const) }
}

/** Retries an idempotent call until it succeeds. */
async function retry<T>(call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call()
    } catch (error) {
      if (!(error instanceof ConclaveError) || error.code === 'invalid-argument') throw error
    }
  }
}

/**
 * Commits `count` transactions. Each puts or deletes a random key, and puts the same random value
 * to `k/pair-a` and `k/pair-b`.
 */
async function write(client: Client, random: SeededRandom, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    const key = `${PREFIX}${random.between(1, KEYS)}`
    const value = `${random.between(0, 999_999)}`
    const change = random.chance(0.4) ? op.delete(key) : op.put(key, value)
    const pair = [op.put(`${PREFIX}pair-a`, value), op.put(`${PREFIX}pair-b`, value)]
    await retry(() =>
      client
        .txn()
        .then(change, ...pair)
        .commit(),
    )
  }
}

/** May restart a member, or disconnect the watching client from one or all members. */
async function injectFault(cluster: TestCluster, random: SeededRandom): Promise<void> {
  const watching = cluster.process('watching')
  const member = random.pick(cluster.members)
  const fault = random.pick(['kill', 'cut', 'cutAll', 'none'] as const)
  if (fault === 'kill') {
    await member.kill()
    await member.restart()
  } else if (fault === 'cut') cluster.isolate(watching, [member])
  else if (fault === 'cutAll') cluster.isolate(watching)
}

/** Makes the watching client miss changes that every member has compacted. */
async function compactBehindWatcher(cluster: TestCluster, writer: Client, random: SeededRandom) {
  cluster.isolate(cluster.process('watching'))
  await write(writer, random, 5)
  await writer.kv.compact((await readStore(writer)).revision, { timeoutMs: 20_000 })
  for (const { endpoint } of cluster.members) {
    const reader = connect({ endpoints: endpoint, transport: cluster.transport })
    await readStore(reader).finally(() => reader.close())
  }
  cluster.heal()
}

async function runScenario(seed: number): Promise<void> {
  const relists = { cache: 0, watch: 0 }
  const random = new SeededRandom(seed)
  const cluster = await startTestCluster({ size: 3 })
  cleanups.push(() => cluster.stop())
  const { endpoints } = cluster
  const writer = connect({ endpoints, transport: cluster.transport, timeoutMs: 2_000 })
  const { transport } = cluster.process('watching')
  const client = connect({ endpoints, transport, timeoutMs: 1_000 })
  cleanups.push(
    () => writer.close(),
    () => client.close(),
  )
  await write(writer, random, 10)

  const cache = client.cache(PREFIX)
  cache.on('relisted', () => relists.cache++)
  await cache.ready({ timeoutMs: 10_000 })
  /** Differences between `k/pair-a` and `k/pair-b`, which every revision changes together. */
  const mismatches: string[] = []
  cache.on('change', () => {
    const [a, b] = ['pair-a', 'pair-b'].map((name) => cache.get(PREFIX + name)?.text())
    if (a !== b) mismatches.push(`${a} and ${b} at ${cache.revision}`)
  })
  const initial = await readStore(writer)
  const reported = new ReportedState()
  for (const [key, modRevision] of initial.keys) reported.keys.set(key, modRevision)
  const startRevision = initial.revision + 1
  const watcher = client.watch({ prefix: PREFIX }, { startRevision, onCompacted: 'relist' })
  let watched = 0
  watcher
    .on('event', (event) => reported.apply(event))
    .on('batch', ({ revision }) => {
      watched = revision
    })
  watcher.on('compacted', ({ complete }) => {
    relists.watch++
    expect(complete).toBe(true)
  })
  await watcher.created

  for (let round = 0; round < ROUNDS; round++) {
    await injectFault(cluster, random)
    await write(writer, random, TXNS_PER_ROUND)
    if (random.chance(0.6)) {
      const { revision } = await readStore(writer)
      await writer.kv.compact(revision - random.between(0, 2)).catch(() => {})
    }
    cluster.heal()
    if (random.chance(0.5)) {
      const value = `last of ${round}`
      const { revision } = await retry(() => writer.kv.put(`${PREFIX}pair-c`, value))
      await cache.waitFor(revision, { timeoutMs: 20_000 })
      expect(cache.get(`${PREFIX}pair-c`)?.text()).toBe(value)
    }
  }
  await compactBehindWatcher(cluster, writer, random)
  // The last change that the watch and the cache must report.
  await retry(() => writer.kv.put(`${PREFIX}end`, ''))
  const end = await readStore(writer)
  const all = await cache.getAll(undefined, { consistent: true, timeoutMs: 20_000 })
  expect(all.map((kv) => [kv.keyString, kv.modRevision])).toEqual(end.keys)
  expect(mismatches).toEqual([])
  while (watched < end.revision) await new Promise((resolve) => setImmediate(resolve))
  expect(Math.min(relists.cache, relists.watch)).toBeGreaterThan(0)
  expect(reported.problems).toEqual([])
  expect([...reported.keys].sort(([a], [b]) => (a < b ? -1 : 1))).toEqual(end.keys)
}

describe('while members fail and the history is compacted', () => {
  for (const seed of listSeeds(1, 4))
    test(`a watch misses no event and a cache equals the store, seed ${seed}`, async () => {
      await runScenario(seed)
    })
})
