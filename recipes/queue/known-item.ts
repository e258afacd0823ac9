/**
 * An item in a consumer's copy of the queue: its record and its claim.
 *
 * Updates come from the watch and from the responses to the consumer's own transactions, in any
 * order. An update is ignored if a newer revision is already known.
 */

import { compareStrings } from '../core/sorted-list.js'
import type { ItemRecord } from './records.js'

/** A claim on an item. */
export interface KnownClaim {
  readonly leaseId: bigint
  /** Create revision of the claim key. */
  readonly token: number
}

/** An item in a consumer's copy of the queue. */
export class KnownItem {
  readonly id: string
  record: ItemRecord | undefined
  /** Create revision of the record. Among items of one priority, the lowest comes first. */
  createRevision = 0
  /** Mod revision of the record. */
  itemRevision = 0
  claim: KnownClaim | undefined
  /** Revision of the last change to the claim. */
  claimRevision = 0
  /** The list of {@link KnownItems} that contains it. */
  listName: 'ready' | 'waiting' | 'none' = 'none'
  /**
   * When an item in the list `waiting` may be claimed, on the monotonic clock. With telemetry, also
   * since when an item in the list `ready` may be.
   */
  dueAtMs = 0
  /** Which consumer is expected to claim it, and since when, on the monotonic clock. */
  #offer: { readonly leaseId: bigint | undefined; readonly sinceMs: number } | undefined
  /** Whether a failed claim proved that this state is outdated. Reset by the next update. */
  isOutdated = false
  /** Whether a transaction of this process that claims the item is in flight. */
  isBeingClaimed = false

  constructor(id: string) {
    this.id = id
  }

  get priority(): number {
    return this.record?.priority ?? 0
  }

  /** Order among the items that one transaction enqueued, which share a create revision. */
  get place(): number {
    return this.record?.place ?? 0
  }

  /**
   * Records which consumer is expected to claim the item. Returns since when this consumer has been
   * expected to do so, on the monotonic clock.
   */
  trackOffer(leaseId: bigint | undefined, nowMs: number): number {
    if (this.#offer?.leaseId !== leaseId || this.#offer === undefined)
      this.#offer = { leaseId, sinceMs: nowMs }
    return this.#offer.sinceMs
  }

  /** Updates or removes the record. Returns false if the change is not newer. */
  updateRecord(record: ItemRecord | undefined, createRevision: number, revision: number): boolean {
    if (revision <= this.itemRevision) return false
    this.record = record
    this.#offer = undefined
    this.createRevision = createRevision
    this.itemRevision = revision
    this.isOutdated = false
    return true
  }

  /** Updates or removes the claim. Returns false if the change is not newer. */
  updateClaim(claim: KnownClaim | undefined, revision: number): boolean {
    if (revision <= this.claimRevision) return false
    this.claim = claim
    this.claimRevision = revision
    this.isOutdated = false
    return true
  }
}

/** Fields that determine the order of items; see {@link compareItems}. */
export interface ItemPosition {
  readonly id: string
  readonly priority: number
  readonly createRevision: number
  readonly place: number
}

/** Compares by priority, highest first, then in the order of enqueuing. Clocks do not matter. */
export function compareItems(a: ItemPosition, b: ItemPosition): number {
  return (
    b.priority - a.priority ||
    a.createRevision - b.createRevision ||
    a.place - b.place ||
    compareStrings(a.id, b.id)
  )
}
