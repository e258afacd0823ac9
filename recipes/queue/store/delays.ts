/** Delays, which a record stores both as a length and as an end on the writer's wall clock. */

import type { Keyspace } from '../../../client/index.js'
import { describeValue, getDelayClock, invalidArgument } from '../../../client/internal.js'
import type { ItemRecord } from './records.js'
import { compareItems, type StoredItem } from './stored-item.js'

/** Longest possible delay for an item, in milliseconds: 100 years. */
export const DELAY_MS_MAX = 36_525 * 24 * 60 * 60 * 1_000

/** A shorter time since a write, in milliseconds, is not worth the wall clock's coarser order. */
const SKIPPED_MS_MIN = 100

/** Returns the fields that a record needs for this delay. A negative one means now. */
export function createDelay(client: Keyspace, delayMs: number) {
  if (delayMs <= 0) return { delayMs: undefined, dueMs: undefined }
  return { delayMs, dueMs: client.clock.wall() + delayMs }
}

/** Returns the rest of a delay by the wall clock, but no more than its length. */
export function getRemainingMs(client: Keyspace, { delayMs = 0, dueMs = 0 }: ItemRecord): number {
  return Math.max(0, Math.min(delayMs, dueMs - client.clock.wall()))
}

/** Prepares a record to be written again: a delay counts from the last write. */
export function withRemainingDelay(client: Keyspace, record: ItemRecord): ItemRecord {
  const leftMs = getRemainingMs(client, record)
  return { ...record, ...(leftMs > 0 ? createDelay(client, leftMs) : { delayMs: undefined }) }
}

/** @throws {ConclaveError} `invalid-argument`. */
export function checkDelay(delayMs: number): void {
  if (!(Number.isFinite(delayMs) && delayMs <= DELAY_MS_MAX))
    throw invalidArgument(
      `delayMs must be a finite number of at most ${DELAY_MS_MAX} (100 years), not ${describeValue(delayMs)}.`,
    )
}

/** An item and the end of its delay, on the monotonic clock of `getDelayClock`. */
export interface TimedItem extends StoredItem {
  readonly dueAtMs: number
}

/** Notes when an item is due. @param isFresh whether the item has just been written. */
export function toTimedItem(client: Keyspace, item: StoredItem, isFresh: boolean): TimedItem {
  const { delayMs = 0 } = item.record
  const restMs = getRemainingMs(client, item.record)
  // The replicas of a test share a wall clock, which may have been moved since the write.
  const isSkipped = client.clock.delays !== undefined && delayMs - restMs > SKIPPED_MS_MIN
  const leftMs = isFresh && !isSkipped ? delayMs : restMs
  return { ...item, dueAtMs: getDelayClock(client.clock).now() + leftMs }
}

/** Compares by the end of the delay. */
export function compareDueTimes(a: TimedItem, b: TimedItem): number {
  return a.dueAtMs - b.dueAtMs || compareItems(a, b)
}
