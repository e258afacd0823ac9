/** Sorted items, with the latest known version of each key. */

import { SortedList } from '../../core/sorted-list.js'
import type { StoredItem } from '../store/stored-item.js'

/** A sorted set of items. */
export class KeyedItems<Item extends StoredItem> {
  /** Read only. */
  readonly sorted: SortedList<Item>
  readonly #byKey = new Map<string, Item>()

  constructor(compareOrder: (a: Item, b: Item) => number) {
    this.sorted = new SortedList(compareOrder)
  }

  has(key: string): boolean {
    return this.#byKey.has(key)
  }

  add(item: Item): void {
    const known = this.#byKey.get(item.key)
    if (known && known.modRevision >= item.modRevision) return
    if (known) this.sorted.delete(known)
    this.#byKey.set(item.key, item)
    this.sorted.add(item)
  }

  /** Removes an item, unless it was written after this revision. */
  delete(key: string, revision: number): void {
    const item = this.#byKey.get(key)
    if (item === undefined || item.modRevision > revision) return
    this.#byKey.delete(key)
    this.sorted.delete(item)
  }
}
