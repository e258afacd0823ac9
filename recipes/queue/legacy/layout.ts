/**
 * The keys in which versions 0.1 and 0.2 keep items. Their values are always in `value/<id>`.
 *
 *     <name>/live/item/<id>         record of an item that is ready, delayed or claimed
 *     <name>/live/claim/<id>        claim of an item, on the lease of its consumer
 *     <name>/live/consumer/<lease>  number of items that a consumer would take, on the same lease
 *
 * Dead letters, markers, the tail and the pause are the same in all versions.
 */

import { type Compare, compare, type KeyValue, type Op, op } from '../../../client/index.js'
import { hasInlineValue, readInlineValue } from '../store/item-value.js'
import { getEnding, type Prefix, type QueueKeys } from '../store/keys.js'
import { createReturnOps } from '../store/moves.js'
import { createPosition, createStem, findStem, hashName, toHex } from '../store/positions.js'
import { encodeRecord, type ItemRecord, parseItemRecord, parseRecord } from '../store/records.js'
import { isUnchanged, type StoredItem } from '../store/stored-item.js'

/** Names the legacy keys of one queue. */
export class LegacyKeys {
  readonly items: Prefix
  readonly claims: Prefix
  readonly consumers: Prefix
  /** All three. Claims and consumers sort before items. */
  readonly all: { readonly from: string; readonly to: string }

  constructor({ name }: QueueKeys) {
    this.items = { prefix: `${name}/live/item/` }
    this.claims = { prefix: `${name}/live/claim/` }
    this.consumers = { prefix: `${name}/live/consumer/` }
    this.all = { from: this.claims.prefix, to: `${name}/live/item0` }
  }

  item(id: string): string {
    return this.items.prefix + id
  }

  claim(id: string): string {
    return this.claims.prefix + id
  }
}

/** Matches a legacy key, and captures the name of its queue. */
export const LEGACY_KEY = /^(.*[^/])\/live\/(?:item|claim|consumer)\/[^/]+$/s

/** The value of a claim or of a consumer. */
export interface LegacyHolder {
  readonly owner?: string
  readonly sinceMs?: number
  readonly slots?: number
  /** Absent for consumers that ignore a pause. */
  readonly isPausable?: true
}

/** Parses a claim or a consumer. */
export function parseLegacyHolder(kv: KeyValue): LegacyHolder {
  return parseRecord<LegacyHolder>(kv, []) ?? {}
}

/** Returns an item without a position; undefined if the key is missing or in another format. */
export function parseLegacyItem(kv: KeyValue | undefined): StoredItem | undefined {
  const record = kv && parseItemRecord(kv)
  if (kv === undefined || record === undefined) return undefined
  const { keyString: key, createRevision, modRevision } = kv
  return {
    key,
    folder: 'legacy',
    id: getEnding(key),
    position: '',
    revision: createRevision,
    createRevision,
    modRevision,
    record,
  }
}

/** Writes an item into the legacy keys. */
export function createLegacyPutOps(keys: QueueKeys, id: string, record: ItemRecord): Op[] {
  const {
    text: _text,
    base64: _base64,
    id: _id,
    position: _position,
    revision: _revision,
    ...rest
  } = record
  const put = op.put(new LegacyKeys(keys).item(id), encodeRecord(rest))
  const value = readInlineValue(record)
  return value === undefined ? [put] : [put, op.put(keys.in('value', id), value)]
}

/** Deletes an item's value, unless a legacy producer has since written another item with its id. */
export function createValueDeletion(keys: QueueKeys, { id, folder }: StoredItem): Op {
  const deletion = op.delete(keys.in('value', id))
  if (folder === 'legacy') return deletion
  return op.txn({
    compare: [compare(new LegacyKeys(keys).item(id)).missing()],
    success: [deletion],
  })
}

/** Whether a legacy consumer can do all that the item asks for. */
export function suitsLegacyConsumer({ group, terms }: Pick<ItemRecord, 'group' | 'terms'>) {
  return group === undefined && !terms?.keepsResult
}

/** Whether version 0.1 or 0.2 has enqueued an item. These do not note the time. */
export function hasLegacyProducer({ atMs }: ItemRecord): boolean {
  return atMs === undefined
}

/** Returns the conditions that a legacy item is unchanged, and not claimed. */
export function guardUnclaimed(keys: QueueKeys, item: StoredItem): Compare[] {
  return [isUnchanged(item), compare(new LegacyKeys(keys).claim(item.id)).missing()]
}

/** Moves such an item into today's keys with a new record, unless these have its id. */
export function createImportOp(keys: QueueKeys, item: StoredItem, record: ItemRecord): Op {
  const { id, revision } = item
  // A floor below the revision of its enqueue keeps the item in front of younger ones.
  const isPosition = (findStem(id) ?? '~') < toHex(revision)
  const position = isPosition
    ? id
    : createPosition(record.priority, createStem(revision - 1, hashName(id)), 0)
  const success = createReturnOps(keys, { ...item, position }, { ...record, id: undefined })
  if (hasInlineValue(record)) success.push(op.delete(keys.in('value', id)))
  const isIdFree = (['at', 'v2/ready', 'v2/held'] as const).map((folder) =>
    compare(keys.in(folder, id)).missing(),
  )
  return op.txn({
    compare: [...guardUnclaimed(keys, item), ...isIdFree],
    success,
  })
}
