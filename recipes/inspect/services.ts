/** Reads the services of registries, and their instances. */

import type { KeyValue } from '../../client/index.js'
import { hasCode } from '../core/errors.js'
import type { Instance } from '../registry/instance.js'
import { readInstance } from '../registry/instance-format.js'
import { Catalog, countRowsToRead, type Listed, type Slice, toFiltered } from './catalog.js'
import { toSpan } from './key-spans.js'
import type { Read, Reader } from './reader.js'
import { createValueTest, type Recognize, searchPaths } from './search.js'
import type { InstanceSummary, ServiceSummary } from './summaries.js'

/** Upper bound on the instances of one service whose status and version are counted. */
const INSTANCES_MAX = 10_000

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
      searchOthers: (after) => searchPaths(reader, undefined, recognize, after),
      exists: async (path) =>
        (await reader.scan(toSpan(`${path}/`), 4)).some(
          (kv) => toParent(kv.keyString) === path && parse(path, kv).length > 0,
        ),
    })
  }

  async list(slice: Slice): Promise<Listed<ServiceSummary>> {
    const { items: paths, next } = await this.#catalog.list(slice)
    const reads = paths.map((path): Read => [{ prefix: `${path}/` }, { limit: INSTANCES_MAX }])
    const items = (await this.#reader.readMany(reads)).map(({ kvs, count }, i) => {
      const path = paths[i]!
      const instances = kvs.flatMap((kv) => parse(path, kv))
      const counts = new Map<string, number>()
      for (const { version } of instances) counts.set(version, (counts.get(version) ?? 0) + 1)
      if (count > kvs.length) this.#reader.isPartial = true
      return {
        name: this.#catalog.toName(path),
        path,
        instances: instances.length,
        up: instances.filter(({ status }) => status === 'up').length,
        versions: [...counts.keys()]
          .sort()
          .map((version) => ({ version, instances: counts.get(version)! })),
      }
    })
    return { items: items.filter(({ instances }) => instances > 0), next }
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
