/**
 * Bounds the items that a client has in flight to one queue. They share a revision floor, and a
 * dispatcher must read all items with the same floor before it can sort them; see positions.ts.
 */

import { ClientMap } from '../../../client/internal.js'
import type { InsertTarget } from '../store/marker-lease.js'

const ITEMS_MAX = 512

const busyQueues = new ClientMap<{ count: number; readonly waiting: Set<SendSlot> }>()

/** The right of one transaction to be sent. Transactions get it in order. */
export class SendSlot {
  /** Undefined once the transaction may be sent. */
  waiting: Promise<void> | undefined
  readonly #target: InsertTarget
  readonly #count: number
  #admit = () => {}

  constructor(target: InsertTarget, count: number) {
    const {
      client,
      keys: { name },
    } = target
    this.#target = target
    this.#count = count
    const busy =
      busyQueues.get(client, name) ?? busyQueues.set(client, name, { count: 0, waiting: new Set() })
    if (busy.count < ITEMS_MAX) busy.count += count
    else {
      busy.waiting.add(this)
      this.waiting = new Promise((resolve) => {
        this.#admit = resolve
      })
    }
  }

  /** Call it once, when the transaction has ended. */
  end(): void {
    const {
      client,
      keys: { name },
    } = this.#target
    const busy = busyQueues.get(client, name)!
    if (!busy.waiting.delete(this)) busy.count -= this.#count
    for (const next of busy.waiting) {
      if (busy.count >= ITEMS_MAX) break
      busy.waiting.delete(next)
      busy.count += next.#count
      next.waiting = undefined
      next.#admit()
    }
    if (busy.count === 0) busyQueues.delete(client, name)
  }
}
