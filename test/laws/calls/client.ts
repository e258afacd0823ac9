/** The client itself, namespaces, watches and caches. */

import { connect, ElectionService, type Keyspace, LockService } from '../../../client/index.js'
import { nothing, rows } from '../row.js'
import type { Scene, Side } from '../scene.js'

const putKey = (s: Scene) => s.other.keyspace.kv.put(s.name, 'v')
const openCache = (s: Side) => s.keyspace.cache(s.name)

async function loadCache(s: Scene) {
  await putKey(s)
  const cache = openCache(s)
  await cache.ready()
  return cache
}

/** Returns a watch for each call, with an event to read. */
async function openWatches(s: Scene) {
  const { revision } = await putKey(s)
  return s.each(() => s.keyspace.watch(s.name, { startRevision: revision }))
}

/** Returns a watch that the server has confirmed. */
async function startWatch(s: Scene) {
  const watcher = (await openWatches(s))[0]!
  await new Promise((resolve) => watcher.on('put', resolve))
  return watcher
}

async function elect({ other: { client }, name }: Scene) {
  const { id: lease } = await client.lease.grant(600)
  await client.rpc(ElectionService.campaign, { name: Buffer.from(name), lease })
}

const createKeyspaceRows = (owner: string, open: (s: Side) => Keyspace) => [
  ...rows(owner, 'local', nothing, {
    txn: (_, c) => void open(c).txn(),
    namespace: (_, c) => open(c).namespace(c.id),
  }),
  ...rows(owner, 'reads signal', nothing, {
    watch: (_, c) => open(c).watch(c.id, c.options).on('error', nothing).on('put', nothing),
    cache: (_, c) => open(c).cache(c.id, c.options),
  }),
]

export const CLIENT_OBJECT_ROWS = [
  ...createKeyspaceRows('Client', (s) => s.client),
  ...createKeyspaceRows('Namespace', (s) => s.client.namespace(s.name)),
  ...createKeyspaceRows('Keyspace', (s) => s.keyspace),
  ...rows('', 'local', nothing, {
    connect: (_, { client: { endpoints }, worker: { clock } }) =>
      connect({ endpoints, clock, transport: clock.transport }).close(),
  }),
  ...rows('Client', 'local', nothing, { metrics: (_, c) => c.client.metrics() }),
  ...rows('Client', 'local alone', nothing, { close: (_, c) => c.client.close() }),
  ...rows('Client', 'reads timeoutMs', nothing, { ready: (_, c) => c.client.ready(c.options) }),
  ...rows('Client', 'writes timeoutMs', (s) => s.other.client.lease.grant(600), {
    rpc: ({ id: lease }, c) =>
      c.client.rpc(LockService.lock, { name: Buffer.from(c.id), lease }, c.options),
  }),
  ...rows('Client', 'reads timeoutMsIfSet', elect, {
    stream: (_, c) =>
      new Promise((message, reject) => {
        const stream = c.client.stream(ElectionService.observe, c.options)
        stream.receive({ message, close: reject })
        stream.send({ name: Buffer.from(c.name) })
        stream.end()
      }),
  }),

  ...rows('Watcher', 'reads', openWatches, {
    batches: (watchers, c) => watchers[c.i]!.batches().next(),
    '[Symbol.asyncIterator]': (watchers, c) => watchers[c.i]![Symbol.asyncIterator]().next(),
  }),
  ...rows('Watcher', 'reads', startWatch, {
    requestProgress: (watcher) => watcher.requestProgress(),
    close: (watcher) => watcher.close(),
  }),

  ...rows('Cache', 'reads timeoutMsIfSet', putKey, {
    ready: (_, c) => openCache(c).ready(c.options),
    waitFor: ({ revision }, c) => openCache(c).waitFor(revision, c.options),
  }),
  ...rows('Cache', 'reads timeoutMs', loadCache, {
    'get (consistent)': (cache, c) => cache.get(c.name, { consistent: true, ...c.options }),
    'getAll (consistent)': (cache, c) => cache.getAll(c.name, { consistent: true, ...c.options }),
  }),
  ...rows('Cache', 'local', loadCache, {
    get: (cache, c) => cache.get(c.name),
    has: (cache, c) => cache.has(c.name),
    getAll: (cache) => cache.getAll(),
    entries: (cache) => [...cache.entries()],
    close: (cache) => cache.close(),
  }),
]
