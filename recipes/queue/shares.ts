/**
 * Distributes ready items among consumers, so that they do not contend for each item.
 *
 * All consumers know the ready items and the free capacity of each consumer. Each computes the same
 * distribution: items are assigned in turn, starting with the consumer whose last claim is the
 * oldest. A consumer claims its own items at once. In case another consumer is slow, it also claims
 * that consumer's items after a delay, which grows with the distance between the two in the order.
 *
 * The consumers' copies of the queue may differ briefly, and two consumers may try to claim the
 * same item. One of the transactions then fails, so the item is still claimed only once.
 */

import type { KnownItem } from './known-item.js'
import type { KnownItems } from './known-items.js'

/** Delay per position between the assigned consumer and this one, in milliseconds. */
const HEAD_START_MS = 50
/** Upper bound on the positions that are counted for the delay. */
const HEAD_STARTS_MAX = 20
/** Upper bound on ready items considered at a time. */
const CHECKED_ITEMS_MAX = 512

/** Items to claim now, and when to check again. */
export interface Share {
  readonly take: readonly KnownItem[]
  /** On the monotonic clock. Undefined if only a change makes another check necessary. */
  readonly nextCheckMs: number | undefined
}

interface FreeConsumer {
  readonly leaseId: bigint
  free: number
}

/** Chooses up to `wanted` items for the consumer with this lease. */
export function chooseShare(
  known: KnownItems,
  leaseId: bigint,
  wanted: number,
  nowMs: number,
): Share {
  // The only consumer need not wait until the watch shows that it has capacity again.
  const consumers = known.hasConsumerBesides([leaseId.toString(16)]) ? listFreeConsumers(known) : []
  const assign = createRoundRobin(consumers)
  const ownIndex = consumers.findIndex((consumer) => consumer.leaseId === leaseId)
  const take: KnownItem[] = []
  let nextCheckMs = known.nextDueMs
  let checkedCount = 0
  for (const entry of known.ready) {
    if (take.length === wanted || checkedCount++ === CHECKED_ITEMS_MAX) break
    if (entry.isOutdated) continue
    // Some consumers cannot decode this item, so the others do not wait for them.
    if (entry.record?.rejectedBy !== undefined) {
      if (!entry.isBeingClaimed) take.push(entry)
      continue
    }
    const consumerIndex = assign()
    if (entry.isBeingClaimed) continue
    const isAssigned = ownIndex >= 0 && consumerIndex >= 0
    const distance = isAssigned
      ? (ownIndex - consumerIndex + consumers.length) % consumers.length
      : consumers.length
    const atMs =
      entry.trackOffer(consumers[consumerIndex]?.leaseId, nowMs) +
      Math.min(HEAD_STARTS_MAX, distance) * HEAD_START_MS
    if (distance === 0 || atMs <= nowMs) take.push(entry)
    else nextCheckMs = Math.min(nextCheckMs ?? atMs, atMs)
  }
  return { take, nextCheckMs }
}

/** Consumers with free capacity, the one with the oldest last claim first. */
function listFreeConsumers(known: KnownItems): FreeConsumer[] {
  const consumers: (FreeConsumer & { readonly lastRevision: number })[] = []
  for (const { leaseId, slots } of known.consumers) {
    if (leaseId === known.lostLeaseId) continue
    const { held, lastRevision } = known.getWorkload(leaseId)
    if (slots > held) consumers.push({ leaseId, free: slots - held, lastRevision })
  }
  return consumers.sort(
    (a, b) => a.lastRevision - b.lastRevision || (a.leaseId < b.leaseId ? -1 : 1),
  )
}

/** Assigns items in turn. Returns an index into `consumers`, or -1 if no consumer has capacity. */
function createRoundRobin(consumers: readonly FreeConsumer[]): () => number {
  const free = consumers.map((consumer) => consumer.free)
  let left = free.reduce((sum, n) => sum + n, 0)
  let next = 0
  return () => {
    if (left === 0) return -1
    while (free[next % consumers.length] === 0) next++
    const consumerIndex = next++ % consumers.length
    free[consumerIndex]!--
    left--
    return consumerIndex
  }
}
