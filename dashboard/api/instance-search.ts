/** Finds the instances of Coordinators by a part of their ids. */

import { passesFilter } from '../../recipes/inspect/catalog.js'
import { toPosition, toSpan } from '../../recipes/inspect/key-spans.js'
import { listWorkers } from '../../recipes/inspect/known-services.js'
import type { Reader } from '../../recipes/inspect/reader.js'

const PAGE_KEYS = 2_000

interface FoundInstance {
  readonly service: string
  readonly id: string
}

/** Returns the registered instances and the workers whose ids contain `filter`, the shortest id first. */
export async function findInstances(reader: Reader, filter: string): Promise<FoundInstance[]> {
  const all = await Promise.all([listRegistered(reader), listWorkers(reader, undefined, filter)])
  return all
    .flat()
    .filter(({ id }) => passesFilter({ filter }, id))
    .sort((a, b) => a.id.length - b.id.length)
}

async function listRegistered(reader: Reader): Promise<FoundInstance[]> {
  const root = `${reader.coordinatorKeys.services}/`
  const found: FoundInstance[] = []
  let [from, to] = toSpan(root)
  for (;;) {
    const kvs = await reader.scanKeys([from, to], PAGE_KEYS)
    for (const { keyString } of kvs) {
      const [, service, id] = /^(.+)\/([^/]+)$/s.exec(keyString.slice(root.length)) ?? []
      if (service && id) found.push({ service, id })
    }
    if (kvs.length < PAGE_KEYS) return found
    from = `${toPosition(kvs.at(-1)!.key)}\0`
  }
}
