/** A sorted map with string keys and cheap snapshots, and the ranges of the database's port. */

import { simpleComparator } from 'sorted-btree'
// Only this entry has a named export. Node and bundlers disagree on the main one's default export.
import { BTreeEx } from 'sorted-btree/extended/index.js'
import type { KeyRange } from './database.js'

/** A map sorted by `<`. */
export class OrderedMap<V> extends BTreeEx<string, V> {
  constructor() {
    super(undefined, simpleComparator)
  }
}

/** Returns the entries of a range in order, as they are at the time of this call. */
export function readRange<V>(map: OrderedMap<V>, range: KeyRange = {}): Iterable<[string, V]> {
  const { from = '', to, limit = Number.POSITIVE_INFINITY, reverse } = range
  const snapshot = map.clone()
  return {
    *[Symbol.iterator]() {
      let left = limit
      const entries = reverse
        ? snapshot.entriesReversed(to, undefined, to !== undefined)
        : snapshot.entries(from)
      for (const entry of entries) {
        if (left-- <= 0 || entry[0] < from || (to !== undefined && entry[0] >= to)) return
        yield entry
      }
    },
  }
}

/** Returns the index of the first key that is not less than `key`. */
export function lowerBound(keys: readonly string[], key: string): number {
  let low = 0
  let high = keys.length
  if (high > 0 && keys[high - 1]! < key) return high
  while (low < high) {
    const middle = (low + high) >> 1
    if (keys[middle]! < key) low = middle + 1
    else high = middle
  }
  return low
}
