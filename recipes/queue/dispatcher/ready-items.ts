/**
 * Chooses the next item: the highest priority first, then the oldest. At equal priority, items with
 * and without a group alternate. An item that a worker's codec has rejected waits for another worker.
 */

import { formatPriority, NUMBER_DIGITS, PRIORITY_DIGITS, toHex } from '../store/positions.js'
import { compareItems, type StoredItem } from '../store/stored-item.js'
import type { DispatcherContext } from './context.js'
import { KeyWindow } from './key-window.js'

/** Upper bound on the items that wait for a worker that can decode them. The rest wait behind. */
const REJECTED_MAX = 5_000

/** The first items that can be claimed. */
export class ReadyItems {
  readonly #plain: KeyWindow<StoredItem>
  readonly #grouped: KeyWindow<StoredItem>
  readonly #mustWait: (item: StoredItem) => boolean
  /** By the workers that have rejected them. */
  readonly #rejected = new Map<string, StoredItem[]>()
  #rejectedCount = 0
  #wasGrouped = false

  /** @param mustWait whether an earlier item is about to become ready. */
  constructor(context: DispatcherContext, mustWait: (item: StoredItem) => boolean) {
    const open = (folder: 'v2/ready' | 'v2/turn') =>
      new KeyWindow<StoredItem>(context, {
        range: context.keys.all(folder),
        digits: PRIORITY_DIGITS + NUMBER_DIGITS,
        compare: compareItems,
        accept: (item) => item,
        getCursorFor: ({ record, revision }) => formatPriority(record.priority) + toHex(revision),
      })
    this.#plain = open('v2/ready')
    this.#grouped = open('v2/turn')
    this.#mustWait = mustWait
  }

  add(item: StoredItem): void {
    ;(item.folder === 'turn' ? this.#grouped : this.#plain).add(item)
  }

  delete(key: string, revision: number): void {
    this.#plain.delete(key, revision)
    this.#grouped.delete(key, revision)
  }

  /** Returns the next item that any worker may get, or `unknown` if that will be known soon. */
  peek(): StoredItem | 'unknown' | undefined {
    while (this.#rejectedCount < REJECTED_MAX) {
      const plain = this.#plain.peek()
      const grouped = this.#grouped.peek()
      if (plain === 'unknown' || grouped === 'unknown') return 'unknown'
      const due = this.#wasGrouped ? plain : grouped
      const other = this.#wasGrouped ? grouped : plain
      const item =
        due && other && other.record.priority > due.record.priority ? other : (due ?? other)
      if (item === undefined) break
      if (!Array.isArray(item.record.rejectedBy)) return this.#mustWait(item) ? 'unknown' : item
      this.delete(item.key, item.modRevision)
      const name = item.record.rejectedBy.toSorted().join()
      this.#rejected.getOrInsert(name, []).push(item)
      this.#rejectedCount++
    }
    return undefined
  }

  /** Removes the next item. @param mayTry whether the worker is to get what these have rejected. */
  take(mayTry: (rejectedBy: readonly string[]) => boolean): StoredItem | undefined {
    const item = this.peek()
    if (item === 'unknown') return undefined
    for (const [name, items] of this.#rejected) {
      if ((item && compareItems(item, items[0]!) < 0) || !mayTry(items[0]!.record.rejectedBy!))
        continue
      if (items.length === 1) this.#rejected.delete(name)
      this.#rejectedCount--
      return items.shift()
    }
    if (item === undefined) return undefined
    this.delete(item.key, item.modRevision)
    this.#wasGrouped = item.folder === 'turn'
    return item
  }
}
