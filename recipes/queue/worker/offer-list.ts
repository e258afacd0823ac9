/** The items that a worker may claim, in order, and the conditions on which it may. */

import { type Compare, compare, type WatchEvent } from '../../../client/index.js'
import type { QueueKeys } from '../store/keys.js'
import { parseOffer } from '../store/messages.js'
import { isUnchanged, type StoredItem } from '../store/stored-item.js'

/** An item on offer. */
export interface OfferedItem {
  readonly item: StoredItem
  /** The same list for all items that one transaction can claim. */
  readonly conditions: readonly Compare[]
  /** See `Offer`. Absent if the dispatcher runs in this worker, and has written nothing. */
  readonly mark?: { readonly term: number; readonly used: number }
  /** Whether the item is known to have changed. */
  isOutdated?: boolean
}

/** Follows the offers to one worker. */
export class OfferList {
  /** Whether the dispatcher may be waiting for a report. */
  needsReport = false
  readonly #keys: QueueKeys
  #written: OfferedItem[] = []
  #direct: OfferedItem[] = []
  /** The last put of the offer's key. Undefined if it has ended, or a put may have been missed. */
  #last: { readonly limitsRevision: number; readonly conditions: readonly Compare[] } | undefined

  constructor(keys: QueueKeys) {
    this.#keys = keys
  }

  get written(): readonly OfferedItem[] {
    return this.#written
  }

  get directCount(): number {
    return this.#direct.length
  }

  /** Applies a change of the offer's key. */
  apply({ kv }: WatchEvent): void {
    const offer = parseOffer(this.#keys, kv)
    if (offer === undefined) return void this.end()
    if (kv.version > 1 && this.#last === undefined) return
    const { term, first, limitsRevision, items } = offer
    if (limitsRevision !== this.#last?.limitsRevision) {
      const conditions = [
        compare(kv.keyString).createRevision('=', kv.createRevision),
        isUnchanged({ key: this.#keys.one('status/limits'), modRevision: limitsRevision }),
      ]
      this.#last = { limitsRevision, conditions }
    }
    const { conditions } = this.#last
    for (const [i, item] of items.entries())
      this.#written.push({ item, conditions, mark: { term, used: first + i } })
  }

  /** Ignores the written offer until the dispatcher has recalled it. */
  end(): void {
    this.#written = []
    this.#last = undefined
    this.needsReport = true
  }

  /** Removes the first written items, if the offer has not ended meanwhile. */
  shift(used: readonly OfferedItem[]): void {
    if (used[0] === this.#written[0]) this.#written.splice(0, used.length)
  }

  addDirect(item: StoredItem, conditions: readonly Compare[]): void {
    this.#direct.push({ item, conditions })
  }

  takeDirect(): OfferedItem[] {
    return this.#direct.splice(0)
  }
}
