/** Drops the messages that a topic no longer keeps, when no new message makes a cleanup due. */

import { noteResponse } from '../core/waiting/responses.js'
import { DEFAULT_RETENTION, type RetentionRule } from './retention.js'
import { type CleanupListing, parsePublishedMs, type TopicStore } from './topic-store.js'

/** Upper bound on the transactions of one call. Small batches then cover the longest topic. */
const ROUNDS_MAX = 2_000

/** Returns how many of the listed messages may go. */
export type CountSpare = (listing: CleanupListing) => number

/**
 * Drops the oldest messages until `countSpare` finds no more. Returns whether it has found any.
 *
 * @throws {ConclaveError} as `Txn.commit`.
 */
export async function trim(store: TopicStore, countSpare: CountSpare): Promise<boolean> {
  // Most calls find nothing, which one key shows.
  if (countSpare(await store.listForCleanup(1)) === 0) return false
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const listing = await store.listForCleanup(store.batchMax)
    const count = countSpare(listing)
    if (count === 0) break
    const floor = await store.drop(listing.kvs.slice(0, count), listing)
    noteResponse(store.client)
    if (count < listing.kvs.length && floor.revision >= listing.kvs[count - 1]!.createRevision)
      break
  }
  return true
}

/**
 * Returns how many of the listed messages are beyond a retention.
 *
 * @param rule undefined for the default, which keeps all that a cursor has not acknowledged.
 * @param share of `count` that may stay. Default: 1.
 */
export function countExpired(
  { kvs, count, ackedRevision }: CleanupListing,
  rule: RetentionRule | undefined,
  wallMs: number,
  share = 1,
): number {
  const { count: countMax, ageMs } = rule ?? DEFAULT_RETENTION
  const kept = kvs.findIndex(
    ({ keyString, createRevision }, i) =>
      (rule === undefined && createRevision > ackedRevision) ||
      (count - i <= share * countMax && parsePublishedMs(keyString) >= wallMs - ageMs),
  )
  return kept < 0 ? kvs.length : kept
}
