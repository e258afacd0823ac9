/** Reads sets of shards with their owners, and the problems that their instances report. */

import type { KeyValue } from '../../client/index.js'
import { decodeName } from '../core/name.js'
import { ShardKeys } from '../shards/keys.js'
import { Catalog, type Listed, passesFilter, type Slice, toListed } from './catalog.js'
import { readProblems } from './problems.js'
import { COUNT, Reader } from './reader.js'
import type { ShardProblem, ShardSetSummary } from './summaries.js'

/** Upper bound on the keys of one read. */
const PAGE_KEYS = 2_500
/** A page of sets ends once it has this many keys. */
const LISTED_KEYS_MAX = 50_000

/** The keys of a set, by folder and name. */
export interface StoredSet extends Record<'shards' | 'owners' | 'members', Map<string, KeyValue>> {
  readonly name: string
  readonly path: string
}

/** Lists a page of sets. It leaves out those without shards and instances. */
export async function listShardSets(reader: Reader, slice: Slice) {
  const { items, next } = await listStoredSets(reader, slice)
  const problems = await readShardProblems(reader)
  const sets = items.map((set) => summarize(set, problems))
  return { items: sets.filter(({ size, shares }) => size + shares.length > 0), next }
}

/** Lists a page of the shards of a set. @throws {ConclaveError} `not-found`, `invalid-argument`. */
export async function listShards(reader: Reader, name: string, slice: Slice) {
  const path = await createCatalog(reader).resolve(name)
  const [set, problems] = await Promise.all([readSet(reader, path), readShardProblems(reader)])
  const shards = [...set.shards.keys()]
    .filter((shard) => shard > (slice.after ?? ''))
    .sort()
    .map((shard) => {
      const owner = set.owners.get(shard)
      return { name: shard, owner: owner?.text(), fencingToken: owner?.createRevision }
    })
    .filter((shard) => passesFilter(slice, shard.name, shard.owner))
  return { set: summarize(set, problems), ...toListed(shards, slice.limit, (one) => one.name) }
}

/** Reads the keys of a page of sets. Large sets make the page shorter. */
export async function listStoredSets(reader: Reader, slice: Slice): Promise<Listed<StoredSet>> {
  const { items, next } = await createCatalog(reader).list(slice)
  const sets: StoredSet[] = []
  let keys = 0
  for (const path of items) {
    if (keys >= LISTED_KEYS_MAX) return { items: sets, next: sets.at(-1)!.path }
    const set = await readSet(reader, path)
    keys += set.shards.size + set.owners.size
    sets.push(set)
  }
  return { items: sets, next }
}

/** Returns the problems of shards by the path of their set, the latest failure first. */
export async function readShardProblems({ client, prefix, request, pastRevision }: Reader) {
  // A user who may read only shards still gets a complete list of them.
  const reader = new Reader(client, prefix, { ...request, revision: pastRevision })
  const all = new Map<string, ShardProblem[]>()
  for (const { kind, name, service: _, ...failing } of await readProblems(reader)) {
    if (kind !== 'shard' && kind !== 'handover' && kind !== 'shards' && kind !== 'unowned') continue
    const path = toSetPath(reader, name)
    const shard = name === path ? undefined : decodeName(name.slice(path.length + 1))
    all.set(path, [...(all.get(path) ?? []), { kind, shard, ...failing }])
  }
  return all
}

/** Returns the `<prefix>/shards/<service>/<set>` that a key or the name of a problem starts with. */
function toSetPath({ coordinatorKeys: { shards } }: Reader, key: string): string {
  return shards + key.slice(shards.length).split('/', 3).join('/')
}

function createCatalog(reader: Reader): Catalog {
  return new Catalog(reader, {
    noun: 'set of shards',
    folder: 'shards',
    recognizeScoped: ({ keyString }) => toSetPath(reader, keyString),
    async *searchOthers() {},
    exists: async (path) =>
      path === toSetPath(reader, `${path}/`) &&
      (await reader.read({ prefix: `${path}/` }, COUNT)).count > 0,
  })
}

async function readSet(reader: Reader, path: string): Promise<StoredSet> {
  const keys = new ShardKeys(path)
  const folders = { shards: new Map(), owners: new Map(), members: new Map() }
  for (const kv of (await reader.readFolders([keys.prefix], PAGE_KEYS))[0]!) {
    const [folder, name] = keys.parse(kv.keyString)
    if (Object.hasOwn(folders, folder)) folders[folder as keyof typeof folders].set(name, kv)
  }
  return { name: createCatalog(reader).toName(path), path, ...folders }
}

function summarize(set: StoredSet, problems: Map<string, ShardProblem[]>): ShardSetSummary {
  const { name, path, shards, owners, members } = set
  const counts = new Map([...members.values()].map((kv) => [kv.text(), 0]))
  let unowned = shards.size
  for (const [shard, kv] of owners) {
    if (!shards.has(shard)) continue
    counts.set(kv.text(), (counts.get(kv.text()) ?? 0) + 1)
    unowned--
  }
  const shares = [...counts.keys()].sort().map((k) => ({ instance: k, shards: counts.get(k)! }))
  return { name, path, size: shards.size, unowned, shares, problems: problems.get(path) ?? [] }
}
