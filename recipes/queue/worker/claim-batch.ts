/** Chooses the acknowledgements and claims that fit into one transaction. */

import type { Op } from '../../../client/index.js'
import type { GuardedOutcome } from '../store/guarded.js'
import { hasInlineValue } from '../store/item-value.js'
import type { ItemRecord } from '../store/records.js'
import type { StoredItem } from '../store/stored-item.js'
import type { OfferedItem } from './offer-list.js'

/** Upper bound on the values and results in one batch, in bytes. One item may exceed it. */
const BYTES_MAX = 1024 * 1024

/** An acknowledgement that waits for a batch. */
export interface Ack {
  readonly item: StoredItem
  readonly ops: readonly Op[]
  /** Size of what the operations store. */
  readonly bytes: number
  /** The consumer whose slot it frees, and how long that had the item. */
  readonly consumer: object | undefined
  readonly heldMs: number
  /** `rejected` may be due to another item. */
  resolve(outcome: GuardedOutcome): void
}

/** The contents of one batch. */
export class ClaimBatch {
  readonly acks: Ack[] = []
  /** The first offered items, and those of them that are to be claimed. */
  readonly used: OfferedItem[] = []
  readonly claims: OfferedItem[] = []
  #opsLeft: number
  #bytesLeft = BYTES_MAX

  /** Takes the first acknowledgements, and leaves room to claim their successors. */
  constructor(opsMax: number, waiting: readonly Ack[]) {
    this.#opsLeft = opsMax
    let reserved = 0
    for (const ack of waiting) {
      const { record } = ack.item
      const ops = ack.ops.length + (record.group === undefined ? 0 : 1)
      if (ack.consumer) reserved += countClaimOps(record)
      if (this.acks.length > 0 && (ops + reserved > this.#opsLeft || ack.bytes > this.#bytesLeft))
        break
      this.#opsLeft -= ops
      this.#bytesLeft -= ack.bytes
      this.acks.push(ack)
    }
  }

  /** Takes up to `count` of the first offered items. */
  addClaims(offered: readonly OfferedItem[], count: number): void {
    // A transaction must not write a key twice.
    const ids = new Set(this.acks.map(({ item }) => item.id))
    for (const one of offered) {
      if (!one.isOutdated) {
        const { id, record } = one.item
        this.#opsLeft -= countClaimOps(record)
        this.#bytesLeft -= record.bytes
        if (this.claims.length >= count || ids.has(id) || one.conditions !== offered[0]!.conditions)
          break
        if (ids.size > 0 && (this.#opsLeft < 0 || this.#bytesLeft < 0)) break
        ids.add(id)
        this.claims.push(one)
      }
      this.used.push(one)
    }
  }
}

function countClaimOps(record: ItemRecord): number {
  return hasInlineValue(record) ? 2 : 3
}
