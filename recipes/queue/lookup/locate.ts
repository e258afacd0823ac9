/** Finds items by their ids. */

import {
  type Keyspace,
  type KeyValue,
  type Op,
  op,
  type RequestOptions,
} from '../../../client/index.js'
import { hasCode } from '../../core/errors.js'
import { LegacyKeys, parseLegacyItem } from '../legacy/layout.js'
import type { Prefix, QueueKeys } from '../store/keys.js'
import { getFirstKeyValue, getNested } from '../store/responses.js'
import { parseItem, type StoredItem } from '../store/stored-item.js'
/** Everything that a queue has for one id, at one revision. */
export interface Located {
  readonly id: string
  readonly revision: number
  readonly item: StoredItem | undefined
  /** Exists while the item is claimed: the key of its worker, or a claim of an earlier version. */
  readonly holder: KeyValue | undefined
  readonly dead: KeyValue | undefined
  readonly pointer: KeyValue | undefined
  readonly seen: KeyValue | undefined
  /** The keys that the caller has asked for. */
  readonly more: readonly (KeyValue | undefined)[]
}

/** Reads up to 100 ids, in one or two round trips. */
export async function locateItems(
  client: Keyspace,
  keys: QueueKeys,
  ids: readonly string[],
  options: RequestOptions,
  listMore: (id: string) => string[] = () => [],
): Promise<Located[]> {
  const legacy = new LegacyKeys(keys)
  const reads = ids.map((id) => {
    const own = (['v2/held', 'v2/ready', 'at', 'dead', 'seen'] as const).map((one) =>
      keys.in(one, id),
    )
    const all = [...own, legacy.item(id), legacy.claim(id), ...listMore(id)]
    return op.txn({ success: all.map((key) => op.get(key)) })
  })
  for (;;) {
    const { responses, revision } = await client
      .txn()
      .then(...reads)
      .commit(options)
    const read = async (key: string) =>
      (await client.kv.get(key, { ...options, revision })) ?? undefined
    const locate = async (id: string, i: number): Promise<Located> => {
      const kvs = getNested(responses[i]).map(getFirstKeyValue)
      const [held, ready, pointer, dead, seen, old, oldClaim, ...more] = kvs
      const found = { id, revision, dead, pointer, seen, more }
      const item = parseItem(
        keys,
        held ?? (pointer ? await read(keys.name + pointer.text()) : ready),
      )
      if (item?.id !== id) return { ...found, item: parseLegacyItem(old), holder: oldClaim }
      const holder = held && (await read(keys.in('status/worker', `${item.record.worker}`)))
      return { ...found, item, holder }
    }
    try {
      return await Promise.all(ids.map(locate))
    } catch (error) {
      if (!hasCode(error, 'compacted')) throw error
    }
  }
}

/** Returns the ranges that together have one key for each ready, delayed and claimed item. */
export function listItemRanges(keys: QueueKeys): Prefix[] {
  return [keys.all('v2'), new LegacyKeys(keys).items]
}

/** Returns the operations whose counts add up to the length of a queue. */
export function createLengthOps(keys: QueueKeys): Op[] {
  return listItemRanges(keys).map((range) => op.get(range, { countOnly: true }))
}

/** Parses a key in one of those ranges. Returns undefined if it is in another format. */
export function parseAnyItem(keys: QueueKeys, kv: KeyValue): StoredItem | undefined {
  return kv.keyString.startsWith(keys.all('v2').prefix) ? parseItem(keys, kv) : parseLegacyItem(kv)
}
