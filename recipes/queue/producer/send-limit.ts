/**
 * Bounds the items that a client has in flight to one queue. They share a revision floor, and a
 * dispatcher must read all items with the same floor before it can sort them; see positions.ts.
 */

import { ClientMap } from '../../../client/internal.js'
import type { InsertTarget } from '../store/marker-lease.js'

const ITEMS_MAX = 512

const busyQueues = new ClientMap<{ count: number; readonly waiting: Map<SendSlot, () => void> }>()

/** The right of one transaction to be sent, until it is disposed of. Transactions get it in order. */
export class SendSlot implements Disposable {
  /** Resolves when the transaction may be sent. Undefined if it need not wait. */
  readonly admitted: Promise<void> | undefined
  readonly #target: InsertTarget
  readonly #count: number

  constructor(target: InsertTarget, count: number) {
    const { client, keys } = target
    this.#target = target
    this.#count = count
    const busy =
      busyQueues.get(client, keys.name) ??
      busyQueues.set(client, keys.name, { count: 0, waiting: new Map() })
    if (busy.count < ITEMS_MAX) busy.count += count
    else this.admitted = new Promise((admit) => busy.waiting.set(this, admit))
  }

  [Symbol.dispose](): void {
    const { client, keys } = this.#target
    const busy = busyQueues.get(client, keys.name)!
    if (!busy.waiting.delete(this)) busy.count -= this.#count
    for (const [next, admit] of busy.waiting) {
      if (busy.count >= ITEMS_MAX) break
      busy.waiting.delete(next)
      busy.count += next.#count
      admit()
    }
    if (busy.count === 0) busyQueues.delete(client, keys.name)
  }
}
