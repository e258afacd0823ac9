/** Finds what the instances of a Coordinator's service hold, lead, run and consume. */

import type { KeyValue } from '../../client/index.js'
import { decodeName, SHARED_SCOPE } from '../coordinator/keys.js'
import { hasCode } from '../core/errors.js'
import { CronKeys, parseLaneName } from '../cron/store/keys.js'
import { markerCodec } from '../cron/store/records.js'
import { isHold } from '../locks/hold-keys.js'
import { getEnding, QueueKeys } from '../queue/store/keys.js'
import { parseWorkerReport } from '../queue/store/messages.js'
import { parseItem } from '../queue/store/stored-item.js'
import { spellPath, take } from './catalog.js'
import { findShape, markContenders } from './contenders.js'
import { findScopedPath } from './lock-search.js'
import { LockReader } from './locks.js'
import type { Reader } from './reader.js'
import { recognizeChild, searchPaths } from './search.js'

/** One thing that an instance does. `name` is as the lists of an `Inspector` show it. */
export interface Work {
  readonly instance: string
  readonly kind: 'lock' | 'leader' | 'job' | 'queue' | 'item'
  readonly name: string
  /** Set for an item, whose `name` is that of its queue. */
  readonly id?: string
}

/** Upper bound on the keys that are read of each kind, for the service and for the shared scope. */
const KEYS = { limit: 2_000 } as const
/** Upper bounds on the queues, and on the keys of workers or of items in all of them. */
const QUEUES_MAX = 1_000
const QUEUE_KEYS_MAX = 20_000

/** Sets the reader's `isPartial` if there are too many keys. */
export async function listWork(reader: Reader, service: string): Promise<Work[]> {
  const lists = [service, SHARED_SCOPE].flatMap((scope) => [
    listHeld(reader, 'lock', scope),
    listPermits(reader, scope),
    listHeld(reader, 'leader', scope),
    listRunning(reader, scope, scope === service ? '' : `${service}:`),
  ])
  return (await Promise.all([...lists, listConsumed(reader, service)])).flat()
}

async function listHeld(reader: Reader, kind: 'lock' | 'leader', scope: string): Promise<Work[]> {
  const root = `${reader.coordinatorKeys[`${kind}s`]}/`
  const { kvs, count } = await reader.read({ prefix: `${root}${scope}/` }, KEYS)
  const queues = new Map<string, KeyValue[]>()
  for (const kv of kvs) {
    const path = findScopedPath(kv)
    if (path && !queues.get(path)?.push(kv)) queues.set(path, [kv])
  }
  if (count > kvs.length) {
    reader.isPartial = true
    // The holder of the last lock may be among the keys that were not read.
    queues.delete(findScopedPath(kvs.at(-1)!) ?? '')
  }
  return [...queues].flatMap(([path, queue]) => {
    queue.sort((a, b) => a.createRevision - b.createRevision)
    if (isHold(queue[0])) return []
    const rule = { path, shape: findShape(path, queue), limit: undefined }
    const holders = markContenders(reader, rule, queue).filter(({ state }) => state === 'holding')
    const name = spellPath(path.slice(root.length))
    return [...new Set(holders.map(({ owner }) => owner))].map((instance) => ({
      instance,
      kind,
      name,
    }))
  })
}

async function listPermits(reader: Reader, scope: string): Promise<Work[]> {
  const holders = await new LockReader(reader, 'lock').listPermitHolders(scope)
  return holders.map(({ name, owner }) => ({ instance: owner, kind: 'lock', name }))
}

/** @param nodePrefix what the names of the service's nodes start with in this group. */
async function listRunning(reader: Reader, group: string, nodePrefix: string): Promise<Work[]> {
  const keys = new CronKeys(reader.coordinatorKeys.cron, group)
  const { kvs, count } = await reader.read(keys.markers, KEYS)
  if (count > kvs.length) reader.isPartial = true
  return kvs.flatMap((kv): Work[] => {
    const [node, lane] = [readNode(kv), keys.parse(kv.keyString)?.name]
    if (lane === undefined || !node?.startsWith(nodePrefix)) return []
    const name = `${group}/${decodeName(parseLaneName(lane).job)}`
    return [{ instance: node.slice(nodePrefix.length), kind: 'job', name }]
  })
}

async function listConsumed(reader: Reader, service: string): Promise<Work[]> {
  const root = `${reader.coordinatorKeys.queues}/`
  const paths = await take(searchPaths(reader, root, recognizeChild(root)), QUEUES_MAX)
  if (paths.length === QUEUES_MAX) reader.isPartial = true
  const all = paths.map((path) => new QueueKeys(path))
  const consumed = (await readFolders(reader, all, 'status/worker')).flatMap((kvs, i) => {
    const instances = new Map<string | undefined, string>()
    for (const kv of kvs) {
      const report = parseWorkerReport(kv)
      if (report?.service === service) instances.set(getEnding(kv.keyString), report.owner)
    }
    return instances.size > 0 ? [{ keys: all[i]!, instances }] : []
  })
  const queues = consumed.map(({ keys }) => keys)
  const held = await readFolders(reader, queues, 'v2/held')
  return consumed.flatMap(({ keys, instances }, i) => {
    const name = decodeName(keys.name.slice(root.length))
    const items = held[i]!.flatMap((kv): Work[] => {
      const item = parseItem(keys, kv)
      const instance = instances.get(item?.record.worker)
      return item && instance ? [{ instance, kind: 'item', name, id: item.id }] : []
    })
    const toWork = (instance: string): Work => ({ instance, kind: 'queue', name })
    return [...[...instances.values()].map(toWork), ...items]
  })
}

async function readFolders(
  reader: Reader,
  queues: readonly QueueKeys[],
  folder: 'status/worker' | 'v2/held',
) {
  const limit = Math.min(KEYS.limit, Math.ceil(QUEUE_KEYS_MAX / queues.length))
  const found = await reader.readMany(queues.map((keys) => [keys.all(folder), { limit }]))
  if (found.some(({ kvs, count }) => count > kvs.length)) reader.isPartial = true
  return found.map(({ kvs }) => kvs)
}

function readNode(kv: KeyValue): string | undefined {
  try {
    const node = kv.decode(markerCodec)?.node
    return typeof node === 'string' ? node : undefined
  } catch (error) {
    if (hasCode(error, 'invalid-value')) return undefined
    throw error
  }
}
