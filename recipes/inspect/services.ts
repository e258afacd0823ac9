/** Reads the services that are registered or known, and their instances. */

import type { KeyValue } from '../../client/index.js'
import { hasCode } from '../core/errors.js'
import type { Instance } from '../registry/instance.js'
import { readInstance } from '../registry/instance-format.js'
import {
  Catalog,
  countRowsToRead,
  type Listed,
  passesFilter,
  type Slice,
  take,
  toFiltered,
  toListed,
} from './catalog.js'
import { toPosition, toSpan } from './key-spans.js'
import {
  PAGE_KEYS,
  readKnownServices,
  searchKnownNames,
  searchRunningNames,
} from './known-services.js'
import type { Reader } from './reader.js'
import { createValueTest, type Recognize, recognizeChild, searchPaths } from './search.js'
import type { InstanceSummary, ServiceSummary } from './summaries.js'

/** The services. */
export class ServiceReader {
  readonly #reader: Reader
  readonly #catalog: Catalog

  constructor(reader: Reader) {
    this.#reader = reader
    const isRegistry = createValueTest(reader, (kv) => parse(toParent(kv.keyString), kv).length > 0)
    const recognize: Recognize = async (kv, readLease) => {
      const path = toParent(kv.keyString)
      if (path === '' || (await readLease()) === 0n) return undefined
      return (await isRegistry(path, kv)) ? path : undefined
    }
    this.#catalog = new Catalog(reader, {
      noun: 'service',
      folder: 'services',
      searchOwn: (after) => searchOwn(reader, after),
      searchOthers: (after) => searchPaths(reader, undefined, recognize, after),
      exists: async (path) =>
        (await reader.scan(toSpan(`${path}/`), 4)).some(
          (kv) => toParent(kv.keyString) === path && parse(path, kv).length > 0,
        ),
    })
  }

  /** Lists the services with instances, and then those that have ended, which can be many more. */
  async list(slice: Slice): Promise<Listed<ServiceSummary>> {
    const { once, services } = this.#reader.coordinatorKeys
    // The cursor for a service that has ended is the path of its record.
    const afterEnded = slice.after?.startsWith(`${once}/`) && slice.after.slice(once.length + 1)
    const running = afterEnded ? { items: [], next: undefined } : await this.#catalog.list(slice)
    if (running.next !== undefined)
      return { ...running, items: await this.#summarize(running.items) }
    // A first page that ends here has all that run.
    const known = slice.after === undefined ? new Set(running.items) : undefined
    const search = searchEnded(this.#reader, slice, afterEnded || undefined, known)
    const ended = await take(search, slice.limit + 1 - running.items.length)
    const all = [
      ...running.items.map((path) => ({ path, cursor: path })),
      ...ended.map((name) => ({ path: `${services}/${name}`, cursor: `${once}/${name}` })),
    ]
    const { items, next } = toListed(all, slice.limit, ({ cursor }) => cursor)
    return { items: await this.#summarize(items.map(({ path }) => path)), next }
  }

  /** Leaves out the paths that have no instance, and are not known. */
  async #summarize(paths: readonly string[]): Promise<ServiceSummary[]> {
    const [reader, catalog] = [this.#reader, this.#catalog]
    const names = paths
      .filter((path) => catalog.isCoordinated(path))
      .map((one) => catalog.toName(one))
    const all = new Map((await readKnownServices(reader, names)).map((one) => [one.name, one]))
    const folders = paths.map((path) => `${path}/`)
    return (await reader.readFolders(folders, PAGE_KEYS)).flatMap((kvs, i) => {
      const path = paths[i]!
      const name = catalog.toName(path)
      const known = catalog.isCoordinated(path) ? all.get(name) : undefined
      const instances = kvs.flatMap((kv) => parse(path, kv))
      if (instances.length === 0 && known === undefined) return []
      const { workers = [], unserved = [], ended } = known ?? {}
      const byVersion = Map.groupBy([...instances, ...workers], ({ version }) => version)
      return {
        name,
        path,
        instances: instances.length,
        up: instances.filter(({ status }) => status === 'up').length,
        workers: workers.length,
        versions: [...byVersion.keys()]
          .sort()
          .map((version) => ({ version, instances: byVersion.get(version)!.length })),
        unserved,
        ...(ended && { ended }),
      }
    })
  }

  async listInstances(service: string, slice: Slice): Promise<Listed<InstanceSummary>> {
    const path = await this.#catalog.resolve(service)
    const found = await this.#reader.scan(toSpan(`${path}/`, slice.after), countRowsToRead(slice))
    const getId = (kv: KeyValue) => toId(path, kv)
    const { items: kvs, next } = toFiltered(found, slice, getId, getId)
    const times = await this.#reader.readTimes(kvs.map((kv) => kv.createRevision))
    const items = kvs.flatMap((kv) =>
      parse(path, kv).map((one) => ({ ...one, sinceMs: times.get(kv.createRevision) })),
    )
    return { items, next }
  }
}

/** Yields the paths of the Coordinators' services that have instances, in the order of keys. */
async function* searchOwn(reader: Reader, after: string | undefined): AsyncGenerator<string> {
  const root = `${reader.coordinatorKeys.services}/`
  const registered = searchPaths(reader, root, recognizeChild(root), after)
  let { value: next } = await registered.next()
  for await (const name of searchRunningNames(reader, after?.slice(root.length))) {
    const path = root + name
    while (next !== undefined && toPosition(`${next}/`) <= toPosition(`${path}/`)) {
      if (next !== path) yield next
      next = (await registered.next()).value
    }
    yield path
  }
  if (next !== undefined) yield next
  yield* registered
}

/** Yields the names of the known services without instances that pass the filter. */
async function* searchEnded(
  reader: Reader,
  slice: Slice,
  after: string | undefined,
  running: Set<string> | undefined,
) {
  const root = `${reader.coordinatorKeys.services}/`
  for await (const name of searchKnownNames(reader, after)) {
    if (!passesFilter(slice, name)) continue
    running ??= new Set(await take(searchOwn(reader, after && root + after)))
    if (!running.has(root + name)) yield name
  }
}

function toParent(key: string): string {
  return key.slice(0, Math.max(0, key.lastIndexOf('/')))
}

function toId(path: string, kv: KeyValue): string {
  return kv.keyString.slice(path.length + 1)
}

/** Returns the instance in a key, or none if its value has another format. */
function parse(path: string, kv: KeyValue): Instance[] {
  try {
    return [readInstance(path.slice(path.lastIndexOf('/') + 1), toId(path, kv), kv.text())]
  } catch (error) {
    if (hasCode(error, 'invalid-value')) return []
    throw error
  }
}
