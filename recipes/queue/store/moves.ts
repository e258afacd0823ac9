/**
 * The operations that move an item between its keys. Callers apply them in one transaction, on the
 * condition `isUnchanged`: the key that the item leaves still has the mod revision that was read.
 *
 *     enqueue ──► group ──► later ──► ready, turn ──► held ──► done, cancelled, dead
 *                             ▲            ▲            │
 *                             └────────────┴────────────┘ failed, released, or its worker is gone
 *
 * An item skips `group` if it has none, and `later` if it has no delay.
 */

import { compare, type Op, op } from '../../../client/index.js'
import { hasInlineValue, readInlineValue } from './item-value.js'
import type { QueueKeys } from './keys.js'
import { formatPriority, hashName, PRIORITY_DIGITS, toHex } from './positions.js'
import { type DeadRecord, encodeRecord, type ItemRecord } from './records.js'
import type { StoredItem } from './stored-item.js'

type Identity = Pick<StoredItem, 'id' | 'position'>

/** Returns the key in which an item waits for its delay or for a worker. */
export function chooseKey(keys: QueueKeys, position: string, record: ItemRecord): string {
  const { delayMs, dueMs = 0, group } = record
  if (delayMs) return keys.in('v2/later', toHex(Math.max(0, Math.ceil(dueMs))) + position)
  return keys.in(group === undefined ? 'v2/ready' : 'v2/turn', position)
}

/** Puts an item into a key, and notes the key unless the id implies it. */
export function createPutOps(
  keys: QueueKeys,
  key: string,
  { id, position }: Identity,
  record: ItemRecord,
): Op[] {
  if (record.id === undefined && key === keys.in('v2/ready', id))
    return [op.put(key, encodeRecord(record))]
  return [
    op.put(key, encodeRecord({ ...record, id, position })),
    op.put(keys.in('at', id), key.slice(keys.name.length)),
  ]
}

/** Adds an item at the end of the queue, or of its group; then also {@link createGroupArrivals}. */
export function createAddOps(keys: QueueKeys, identity: Identity, record: ItemRecord): Op[] {
  const { position } = identity
  const key =
    record.group === undefined
      ? chooseKey(keys, position, record)
      : keys.in('v2/group', `${hashName(record.group)}/${position.slice(PRIORITY_DIGITS)}`)
  return createPutOps(keys, key, identity, record)
}

/** Makes an item wait with a new record. It keeps its order among the items of its priority. */
export function createReturnOps(keys: QueueKeys, item: StoredItem, changed: ItemRecord): Op[] {
  const { worker: _worker, sinceMs: _since, isReplaced: _replaced, ...record } = changed
  const { id, revision } = item
  const position = formatPriority(record.priority) + item.position.slice(PRIORITY_DIGITS)
  const key = item.folder === 'group' ? item.key : chooseKey(keys, position, record)
  const ops = createPutOps(keys, key, { id, position }, { ...record, revision })
  if (item.folder === 'held') ops.push(op.delete(keys.in('progress', id)))
  if (item.folder === 'old') ops.push(...createOldDeletions(keys, id, record))
  return key === item.key ? ops : [...ops, op.delete(item.key)]
}

/** Deletes what only an item in an old key has: its claim, and the key of a small value. */
function createOldDeletions(keys: QueueKeys, id: string, record: ItemRecord): Op[] {
  const ops = [op.delete(keys.in('live/claim', id))]
  return hasInlineValue(record) ? [...ops, op.delete(keys.in('value', id))] : ops
}

/** Deletes an item and its value; then also {@link createGroupDepartures}. */
export function createDeleteOps(keys: QueueKeys, item: StoredItem): Op[] {
  const { id, record } = item
  const ops: Op[] = [op.delete(item.key)]
  if (record.id !== undefined) ops.push(op.delete(keys.in('at', id)))
  if (record.isCancelled) ops.push(op.delete(keys.in('cancelled', id)))
  if (item.folder === 'old') ops.push(...createOldDeletions(keys, id, record))
  if (record.group !== undefined) ops.push(op.delete(getActiveKey(keys, record.group, id)))
  if (!hasInlineValue(record)) ops.push(op.delete(keys.in('value', id)))
  return ops
}

/** Turns an item into a dead letter; then also {@link createGroupDepartures}. */
export function createDeadOps(keys: QueueKeys, item: StoredItem, dead: DeadRecord): Op[] {
  const { id, record } = item
  const ops = [
    op.delete(item.key),
    op.delete(keys.in('at', id)),
    op.put(keys.in('dead', id), encodeRecord(dead)),
  ]
  if (hasInlineValue(record)) ops.push(op.put(keys.in('value', id), readInlineValue(record)!))
  if (record.group !== undefined && !record.terms?.holdsGroup)
    ops.push(op.delete(getActiveKey(keys, record.group, id)))
  return ops
}

/** Returns the key with which an item occupies its group. */
export function getActiveKey(keys: QueueKeys, group: string, id: string): string {
  return keys.in('active', `${hashName(group)}/${id}`)
}

/** Tells the dispatcher that groups have new items. At most once in a transaction. */
export function createGroupArrivals(
  keys: QueueKeys,
  groups: readonly (string | undefined)[],
): Op[] {
  return hashDistinct(groups).map((hash) =>
    op.txn({
      success: [op.put(keys.in('waiting', hash), ''), op.put(keys.in('status/group', hash), '')],
    }),
  )
}

/** Tells the dispatcher that items of groups have ended. At most once in a transaction. */
export function createGroupDepartures(
  keys: QueueKeys,
  groups: readonly (string | undefined)[],
): Op[] {
  return hashDistinct(groups).map((hash) => createGroupCheck(keys, hash))
}

/** Has the dispatcher check a group, if that has waiting items. */
export function createGroupCheck(keys: QueueKeys, hash: string): Op {
  return op.txn({
    compare: [compare(keys.in('waiting', hash)).exists()],
    success: [op.put(keys.in('status/group', hash), '')],
  })
}

function hashDistinct(groups: readonly (string | undefined)[]): string[] {
  return [...new Set(groups.filter((group) => group !== undefined))].map(hashName)
}

/** Deletes the keys that announce the waiting items of a group, or of all, if there are none. */
export function createGroupCleanUp(keys: QueueKeys, hash = ''): Op {
  const under = (folder: 'v2/group' | 'waiting' | 'status/group') => ({
    prefix: keys.in(folder, hash),
  })
  return op.txn({
    compare: [compare(under('v2/group')).missing()],
    success: [op.delete(under('waiting')), op.delete(under('status/group'))],
  })
}
