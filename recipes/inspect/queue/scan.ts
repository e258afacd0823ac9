/** Reads a bounded part of a queue's folders in key order. */

import type { KeyValue } from '../../../client/index.js'
import type { Prefix } from '../../queue/store/keys.js'
import type { Listed, Slice } from '../catalog.js'
import { toKeyRange, toSpan } from '../key-spans.js'
import type { Reader } from '../reader.js'

/** Upper bound on the keys that are read for one page. */
export const SCANNED_KEYS_MAX = 10_000
const REQUEST_KEYS = 500

/**
 * Returns the rows that `pick` makes of the keys. A cursor is a key. The page ends early after
 * {@link SCANNED_KEYS_MAX} keys.
 */
export async function scanFolders<T>(
  reader: Reader,
  folders: readonly Prefix[],
  { limit, after }: Slice,
  pick: (kv: KeyValue) => T | undefined,
): Promise<Listed<T>> {
  // Items move between the folders, so all reads are at one revision.
  const revision = reader.pastRevision ?? reader.latestRevision
  const first = folders.findIndex(({ prefix }) => after?.startsWith(prefix))
  const items: T[] = []
  let [last, scanned] = [after, 0]
  for (const { prefix } of folders.slice(Math.max(0, first)))
    for (let size = Math.min(limit + 1, REQUEST_KEYS); ; size = REQUEST_KEYS) {
      const span = toSpan(prefix, last?.startsWith(prefix) ? last.slice(prefix.length) : undefined)
      const { kvs } = await reader.read(toKeyRange(span), { limit: size, revision })
      for (const kv of kvs) {
        const item = pick(kv)
        if (++scanned > SCANNED_KEYS_MAX || (item !== undefined && items.length === limit))
          return { items, next: last }
        if (item !== undefined) items.push(item)
        last = kv.keyString
      }
      if (kvs.length < size) break
    }
  return { items, next: undefined }
}
