/** Reads the services that are registered or known, and their instances. */

import type { KeyValue } from '../../client/index.js'
import { hasCode } from '../core/errors.js'
import type { Instance } from '../registry/instance.js'
import { readInstance } from '../registry/instance-format.js'
import { Catalog, countRowsToRead, type Listed, type Slice, toFiltered } from './catalog.js'
import { toPosition, toSpan } from './key-spans.js'
import { INSTANCES, readKnownServices, searchKnownNames } from './known-services.js'
import type { Read, Reader } from './reader.js'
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

  async list(slice: Slice): Promise<Listed<ServiceSummary>> {
    const { items: paths, next } = await this.#catalog.list(slice)
    return { items: await this.#summarize(paths), next }
  }

  /** Leaves out the paths that have no instance, and are not known. */
  async #summarize(paths: readonly string[]): Promise<ServiceSummary[]> {
    const [reader, catalog] = [this.#reader, this.#catalog]
    const names = paths
      .filter((path) => catalog.isCoordinated(path))
      .map((one) => catalog.toName(one))
    const all = new Map((await readKnownServices(reader, names)).map((one) => [one.name, one]))
    const reads = paths.map((path): Read => [{ prefix: `${path}/` }, INSTANCES])
    return (await reader.readMany(reads)).flatMap(({ kvs, count }, i) => {
      const path = paths[i]!
      const name = catalog.toName(path)
      const known = catalog.isCoordinated(path) ? all.get(name) : undefined
      const instances = kvs.flatMap((kv) => parse(path, kv))
      if (count > kvs.length) reader.isPartial = true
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

/** Yields the paths of the registered and the known services of Coordinators, in the order of keys. */
async function* searchOwn(reader: Reader, after: string | undefined): AsyncGenerator<string> {
  const root = `${reader.coordinatorKeys.services}/`
  const registered = searchPaths(reader, root, recognizeChild(root), after)
  let { value: next } = await registered.next()
  for await (const name of searchKnownNames(reader, after?.slice(root.length))) {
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
