/** The conditions and operations that change an item which was found by its id. */

import { type Compare, compare, type Op, op } from '../../../client/index.js'
import {
  createLegacyPutOps,
  createReplacedClaimOp,
  createValueDeletion,
  LegacyKeys,
} from '../legacy/layout.js'
import type { EncodedValue } from '../store/item-value.js'
import type { QueueKeys } from '../store/keys.js'
import { createReturnOps } from '../store/moves.js'
import { encodeRecord, type ItemRecord } from '../store/records.js'
import { isUnchanged, type StoredItem } from '../store/stored-item.js'
import type { Located } from './locate.js'
/** Returns the conditions that nothing has happened to an id since it was read. */
export function guardLocated(
  keys: QueueKeys,
  { id, item, holder, dead, pointer, seen }: Located,
): Compare[] {
  if (item !== undefined && item.folder !== 'legacy') return [isUnchanged(item)]
  const legacy = new LegacyKeys(keys)
  const isAt = (key: string, read?: { readonly modRevision: number }) =>
    compare(key).modRevision('=', read?.modRevision ?? 0)
  const conditions = [
    isAt(keys.in('dead', id), dead),
    isAt(keys.in('at', id), pointer),
    isAt(legacy.claim(id), holder),
  ]
  // Without an item, the other conditions can hold again after another item with this id.
  return [...conditions, item ? isUnchanged(item) : isAt(keys.in('seen', id), seen)]
}

/** Gives an item a new record. A claimed item stays claimed. */
export function createRewriteOps(keys: QueueKeys, found: Located, record: ItemRecord): Op[] {
  const item = found.item!
  if (item.folder === 'legacy') return createLegacyPutOps(keys, item.id, record)
  return found.holder
    ? [op.put(item.key, encodeRecord(record))]
    : createReturnOps(keys, item, record)
}

/**
 * Replaces an item with a new one, which takes over its position and its group. If the item is
 * claimed, its worker returns the new one to the queue when it settles the old.
 */
export function createReplacementOps(keys: QueueKeys, found: Located, fresh: ItemRecord): Op[] {
  const [item, { holder }] = [found.item!, found]
  const { id, position, revision, place, group, worker, sinceMs, terms } = item.record
  const ops = createRewriteOps(keys, found, {
    ...fresh,
    ...{ id, position, revision, place, group, worker, sinceMs },
    ...(worker !== undefined && { isReplaced: true }),
    ...(terms?.keepsResult && { terms: { ...fresh.terms, keepsResult: true } }),
  })
  return item.folder === 'legacy' && holder ? [...ops, createReplacedClaimOp(item, holder)] : ops
}

/** Stores the new value of an item, unless its record does. */
export function createValueOps(keys: QueueKeys, item: StoredItem, { large }: EncodedValue): Op[] {
  if (large !== undefined) return [op.put(keys.in('value', item.id), large)]
  return item.folder === 'legacy' ? [] : [createValueDeletion(keys, item)]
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
