/** Keys, typed keys, transactions and leases. */

import { compare, json, op } from '../../../client/index.js'
import { type Call, nothing, rows } from '../row.js'
import type { Scene, Side } from '../scene.js'

const typed = (s: Side) => s.keyspace.kv.withCodec(json<unknown>())
const readTyped = async (s: Side, key: string) => (await typed(s).get(key))?.value

/** Puts a key for each call, and returns their revisions. */
const putKeys = (s: Scene) =>
  s.each(async (id) => (await typed(s.other).put(id, { stock: s.random.int(9) })).revision)
/** Puts the key `name`, unless the seed leaves it out. */
const maybePut = (s: Scene) => s.random.chance(0.5) && typed(s.other).put(s.name, { stock: 1 })
const grantLeases = (s: Scene) => s.each(() => s.other.keyspace.lease.grant(600))
const renewLeases = async (s: Scene) =>
  (await grantLeases(s)).map(({ id }) => s.keyspace.lease.keepAlive(id))

/** Reads all items. */
export async function collect(items: AsyncIterable<unknown>): Promise<unknown[]> {
  const all = []
  for await (const item of items) all.push(item)
  return all
}

const createReadRows = (owner: string, open: (s: Side) => Side['keyspace']['kv'] | Typed) =>
  rows(owner, 'reads timeoutMs', putKeys, {
    get: (_, c) => open(c).get(c.id, c.options),
    getAll: (_, c) => open(c).getAll(c.name, c.options),
    pages: (_, c) => collect(open(c).pages(c.name, c.options)),
    stream: (_, c) => collect(open(c).stream(c.name, c.options)),
    count: (_, c) => open(c).count(c.name, c.options),
  })
type Typed = ReturnType<typeof typed>

const readOwn = (_: unknown, c: Call) => readTyped(c.other, c.id)
const readShared = (_: unknown, c: Call) => readTyped(c.other, c.name)

export const KV_ROWS = [
  ...createReadRows('KvClient', (s) => s.keyspace.kv),
  ...rows('KvClient', 'writes timeoutMs', putKeys, {
    put: (_, c) => c.keyspace.kv.put(c.name, 'v', c.options),
    'put (with a TTL)': (_, c) => c.keyspace.kv.put(c.name, 'v', { ttlSeconds: 600, ...c.options }),
    create: (_, c) => c.keyspace.kv.create(`${c.id}/new`, 'v', c.options),
    replace: (revisions, c) => c.keyspace.kv.replace(c.id, 'v', revisions[c.i]!, c.options),
    delete: (_, c) => c.keyspace.kv.delete(c.id, c.options),
  }),
  ...rows('KvClient', 'writes timeoutMs work', maybePut, {
    update: (_, c) =>
      c.keyspace.kv.update(c.name, async (kv) => `${[await c.callback(kv)]}`, c.options),
  }),
  ...rows('KvClient', 'writes timeoutMs alone single', putKeys, {
    compact: (revisions, c) => c.client.kv.compact(revisions[0]!, c.options),
  }),
  ...rows('KvClient', 'local', nothing, { withCodec: (_, c) => typed(c) }),

  ...createReadRows('TypedKv', typed),
  ...rows('TypedKv', 'writes timeoutMs', putKeys, {
    delete: (_, c) => typed(c).delete(c.id, c.options),
  }),
  ...rows('TypedKv', 'writes timeoutMs input', putKeys, readOwn, {
    put: (_, c) => typed(c).put(c.id, c.value, c.options),
    replace: (revisions, c) => typed(c).replace(c.id, c.value, revisions[c.i]!, c.options),
  }),
  ...rows('TypedKv', 'writes timeoutMs input', nothing, readOwn, {
    create: (_, c) => typed(c).create(c.id, c.value, c.options),
  }),
  ...rows('TypedKv', 'writes timeoutMs edit input', maybePut, readShared, {
    update: (_, c) => typed(c).update(c.name, (kv) => c.callback(kv?.value), c.options),
  }),

  ...rows('Txn', 'local', nothing, {
    if: (_, c) => void c.keyspace.txn().if(compare(c.id).exists()),
    // biome-ignore lint/suspicious/noThenProperty: the name of the method
    then: (_, c) => void c.keyspace.txn().then(op.get(c.id)),
    else: (_, c) => void c.keyspace.txn().else(op.get(c.id)),
  }),
  ...rows('Txn', 'reads timeoutMs', putKeys, {
    'commit (reads)': (_, c) => c.keyspace.txn().then(op.get(c.id)).commit(c.options),
  }),
  ...rows('Txn', 'writes timeoutMs', putKeys, {
    commit: (_, { keyspace, id, name, options }) =>
      keyspace.txn().then(op.delete(id), op.put(name, 'v')).commit(options),
  }),

  ...rows('LeaseClient', 'writes timeoutMs', grantLeases, {
    grant: (_, c) => c.keyspace.lease.grant(600, c.options),
    revoke: (leases, c) => c.keyspace.lease.revoke(leases[c.i]!.id, c.options),
  }),
  ...rows('LeaseClient', 'reads timeoutMs', grantLeases, {
    keepAliveOnce: (leases, c) => c.keyspace.lease.keepAliveOnce(leases[c.i]!.id, c.options),
    timeToLive: (leases, c) => c.keyspace.lease.timeToLive(leases[c.i]!.id, c.options),
    list: (_, c) => c.keyspace.lease.list(c.options),
  }),
  ...rows('LeaseClient', 'reads', grantLeases, {
    keepAlive: (leases, c) => c.keyspace.lease.keepAlive(leases[c.i]!.id),
  }),
  ...rows('KeepAlive', 'local', renewLeases, {
    close: (renewals, c) => renewals[c.i]!.close(),
  }),
]
