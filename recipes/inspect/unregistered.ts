/** Finds the instances that run jobs, campaign or consume without a registration, such as workers. */

import type { KeyValue, Range } from '../../client/index.js'
import { SHARED_SCOPE } from '../coordinator/keys.js'
import { CronKeys } from '../cron/store/keys.js'
import { listNodeRanges } from '../cron/store/read-group.js'
import type { MemberRecord } from '../cron/store/records.js'
import { QueueKeys } from '../queue/store/keys.js'
import { parseWorkerReport } from '../queue/store/messages.js'
import { parseRecord } from '../queue/store/records.js'
import { passesFilter, take } from './catalog.js'
import { findContenderPath } from './lock-search.js'
import type { Read, Reader } from './reader.js'
import { recognizeChild, searchPaths } from './search.js'

/** An instance of a Coordinator that is not in the registry. */
export interface UnregisteredInstance {
  /** Empty if its keys do not say, as in a shared election. */
  readonly service: string
  readonly id: string
  /** The recipes in which it has keys. */
  readonly recipes: readonly Recipe[]
}

/** The unregistered instances, by service and id. */
export interface UnregisteredList {
  readonly items: readonly UnregisteredInstance[]
  /** Whether some may be missing: the user may not read their keys, or there are too many. */
  readonly isPartial: boolean
}

type Recipe = 'cron' | 'leaders' | 'queues'

/** Where running instances have keys. A folder is a cron group, a scope of elections or a queue. */
interface Source {
  listRanges(root: string, folder: string): Range[]
  identify(kv: KeyValue, folder: string): { service?: unknown; id?: unknown }
}

const SOURCES: Readonly<Record<Recipe, Source>> = {
  cron: {
    listRanges: (root, group) => listNodeRanges(new CronKeys(root, group)),
    identify(kv, group) {
      const node = parseRecord<MemberRecord>(kv, [])?.node
      if (group !== SHARED_SCOPE) return { service: group, id: node }
      const [, service, id] = /^([^:]+):(.+)$/s.exec(String(node)) ?? []
      return { service, id }
    },
  },
  leaders: {
    listRanges: (root, scope) => [{ prefix: `${root}/${scope}/` }],
    identify: (kv, scope) => ({
      service: scope === SHARED_SCOPE ? '' : scope,
      id: findContenderPath(kv) && kv.text(),
    }),
  },
  queues: {
    listRanges: (root, name) => [new QueueKeys(`${root}/${name}`).all('status/worker')],
    identify(kv) {
      const { service, owner } = parseWorkerReport(kv) ?? {}
      return { service, id: owner }
    },
  },
}

/** Upper bounds on the folders of each recipe, the keys in each, and the registered instances. */
const FOLDERS_MAX = 1_000
const KEYS = { limit: 2_000 } as const
const REGISTERED = { limit: 20_000 } as const
/** The end of the default `instance`, which is unique among all services. */
const GENERATED_ID = /-\d+-[\da-f]{8}$/

/**
 * Lists them. Finds none unless the whole registry can be read, since any may be registered there.
 *
 * @param reader serves no other question, because this sets its `isPartial`.
 * @param filter text that the service or the id must contain, in any case.
 */
export async function listUnregistered(reader: Reader, filter?: string): Promise<UnregisteredList> {
  const recipes = Object.keys(SOURCES) as Recipe[]
  const found = (await Promise.all(recipes.map((one) => listInstances(reader, one)))).flat()
  const registered = found.length > 0 ? await readRegistered(reader) : new Map<string, string[]>()
  if (registered === undefined) return { items: [], isPartial: true }
  const services = new Map(found.flatMap(({ id, service }) => (service ? [[id, service]] : [])))
  const items = new Map<string, UnregisteredInstance>()
  for (const { id, recipe, ...one } of found) {
    const service = one.service || (services.get(id) ?? '')
    if (isRegistered(service, id, registered.get(id)) || !passesFilter({ filter }, service, id))
      continue
    const key = `${service}\0${id}`
    const all = new Set(items.get(key)?.recipes).add(recipe)
    items.set(key, { service, id, recipes: [...all] })
  }
  const sorted = [...items.keys()].sort().map((key) => items.get(key)!)
  return { items: sorted, isPartial: reader.isPartial }
}

async function listInstances(reader: Reader, recipe: Recipe) {
  const [root, source] = [reader.coordinatorKeys[recipe], SOURCES[recipe]]
  const paths = await take(searchPaths(reader, `${root}/`, recognizeChild(`${root}/`)), FOLDERS_MAX)
  const folders = paths.map((path) => path.slice(root.length + 1))
  const ranges = folders.flatMap((folder) =>
    source.listRanges(root, folder).map((range) => ({ range, folder })),
  )
  const all = await reader.listManyKeys(ranges.map(({ range }): Read => [range, KEYS]))
  if (paths.length === FOLDERS_MAX || all.some(({ kvs, count }) => count > kvs.length))
    reader.isPartial = true
  const keys = all.flatMap(({ kvs }, i) => kvs.map((kv) => ({ kv, folder: ranges[i]!.folder })))
  const leases = await reader.readLeases(keys.map(({ kv }) => kv))
  // An instance has many keys on one lease, and the value of the first is enough.
  const firsts = new Map<bigint, { key: string; folder: string }>()
  for (const [i, { kv, folder }] of keys.entries()) {
    const lease = leases[i]!
    if (lease !== 0n && !firsts.has(lease)) firsts.set(lease, { key: kv.keyString, folder })
  }
  const samples = [...firsts.values()]
  const values = await reader.readMany(samples.map(({ key }) => [key]))
  return values.flatMap(({ kvs: [kv] }, i) => {
    const { service, id } = kv ? source.identify(kv, samples[i]!.folder) : {}
    if (typeof id !== 'string' || id === '') return []
    return [{ service: typeof service === 'string' ? service : '', id, recipe }]
  })
}

/** Returns the services in which each id is registered. */
async function readRegistered(reader: Reader): Promise<Map<string, string[]> | undefined> {
  const wasPartial = reader.isPartial
  reader.isPartial = false
  const prefix = `${reader.coordinatorKeys.services}/`
  const { kvs, count } = await reader.listKeys({ prefix }, REGISTERED)
  if (reader.isPartial || count > kvs.length) return undefined
  reader.isPartial = wasPartial
  const names = new Map<string, string[]>()
  for (const { keyString } of kvs) {
    const [name = '', id = ''] = keyString.slice(prefix.length).split('/')
    if (!names.get(id)?.push(name)) names.set(id, [name])
  }
  return names
}

/**
 * An instance can register under another name than its service's. But an id that a program has
 * chosen, such as a host name, can also belong to an instance of that other service.
 */
function isRegistered(service: string, id: string, names: readonly string[] = []): boolean {
  return service === '' || GENERATED_ID.test(id) ? names.length > 0 : names.includes(service)
}
