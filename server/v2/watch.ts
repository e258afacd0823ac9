/**
 * Turns v3 changes into v2 events. It compares a changed path at the revision of the change with
 * the revision before, so all members report the same events, also from history.
 */

import { KV } from '../../client/wire/methods.js'
import {
  changeKey,
  decodeRecord,
  findPath,
  isHiddenIn,
  parentOf,
  recordKey,
  type StoredNode,
  subtreeKeys,
  toRemovalEvent,
  type V2Event,
  type WriteAction,
} from './layout.js'
import { type PathScope, PathView, withPathScope } from './path-view.js'
import type { KeyChange, V3Store } from './v3-store.js'

/** A watch. */
export interface WatchRequest {
  readonly path: string
  /** Whether to report changes below the path. Default false. */
  readonly recursive?: boolean | undefined
  /** The first index to report. Default, and 0: that of the next change. */
  readonly waitIndex?: number | undefined
}

/**
 * Checks the permission to watch a path. Returns the current index and the events.
 *
 * @throws the errors of Range. The events throw those of Watch, and compacted.
 */
export function watchNode(
  store: V3Store,
  request: WatchRequest,
): Promise<{ index: number; events: AsyncIterable<V2Event> }> {
  return withPathScope(store, request.path, async (scope) => {
    const keys = { ...subtreeKeys(request.path), key: scope.keys.slice(-2)[0]! }
    const { header } = await store.call(KV.range, { ...keys, countOnly: true, serializable: true })
    const index = header!.revision
    const changes = store.watch(keys, request.waitIndex || index + 1)
    return { index, events: toEvents(store, request, changes, index) }
  })
}

async function* toEvents(
  store: V3Store,
  request: WatchRequest,
  changes: AsyncIterable<KeyChange>,
  startIndex: number,
): AsyncIterable<V2Event> {
  let revision = 0
  const seen = new Set<string>()
  let lastPath: string | undefined
  for await (const { key, modRevision } of changes) {
    if (modRevision !== revision) {
      revision = modRevision
      seen.clear()
      lastPath = undefined
    }
    const path = findPath(key)
    if (path === undefined || seen.has(path) || !isWatched(request, path, revision <= startIndex))
      continue
    // The event of a directory covers its contents.
    if (lastPath !== undefined && `${path}/`.startsWith(`${lastPath}/`)) continue
    seen.add(path)
    const event = await withPathScope(store, path, (scope) => findEvent(scope, revision))
    if (event === undefined) continue
    lastPath = event.node.path
    yield event
  }
}

function isWatched(request: WatchRequest, path: string, isHistory: boolean): boolean {
  if (path === request.path) return true
  if (!request.recursive || !path.startsWith(`${request.path}/`)) return false
  // As in etcd, history includes hidden keys.
  return isHistory || !isHiddenIn(request.path, path)
}

async function findEvent(scope: PathScope, index: number): Promise<V2Event | undefined> {
  const before = await PathView.read(scope, { revision: index - 1 })
  const after = await PathView.read(scope, { revision: index })
  const node = after.find()
  const prevNode = before.find()
  if (node?.modRevision === index) {
    const action = node.record === undefined ? 'set' : node.record.action
    return action && { action, node: { ...node, modifiedIndex: index }, prevNode, index }
  }
  if (node !== undefined || prevNode === undefined) return undefined
  const outermost = before.steps.find((step) => before.find(step)?.modRevision && !after.find(step))
  if (outermost === undefined) return undefined
  const removed = before.find(outermost)!
  return toRemovalEvent(await findRemovalAction(after, removed), removed, index)
}

async function findRemovalAction(view: PathView, node: StoredNode): Promise<WriteAction> {
  const { store, revision } = view
  const parent = parentOf(node.path)
  if (view.covers(recordKey(parent))) {
    const { kvs } = await store.call(KV.range, { key: changeKey(parent), revision })
    if (kvs[0]?.modRevision === revision) return decodeRecord(kvs[0])?.action ?? 'delete'
  }
  return node.expiresAtMs === undefined ? 'delete' : 'expire'
}
