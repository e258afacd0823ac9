/**
 * Returns the items of workers that are gone. Each keeps its counted attempt, which shows the crash.
 *
 * The dispatcher does this when it starts, and whenever a worker's key is deleted, so it also finds
 * the items of workers that ended while there was no dispatcher. A worker that was only paused may
 * still run its handler, but cannot settle the item without its key.
 */

import { type Keyspace, type Op, op } from '../../../client/index.js'
import { endCancelledItem } from '../lookup/cancelled-items.js'
import { createDelay, withRemainingDelay } from '../store/delays.js'
import { limitToSession } from '../store/guarded.js'
import type { KeepOptions } from '../store/keep.js'
import { toBatches, toRangeAfter } from '../store/key-batches.js'
import type { QueueKeys } from '../store/keys.js'
import { createReturnOps } from '../store/moves.js'
import type { ItemRecord } from '../store/records.js'
import { getCount, getKeyValues } from '../store/responses.js'
import { isUnchanged, parseItem, type StoredItem } from '../store/stored-item.js'
import { type DispatcherContext, MOVES_PER_TXN } from './context.js'

/** Creates the operations that return an item whose worker has lost it, and that is not cancelled. */
export function createOrphanOps(
  client: Keyspace,
  keys: QueueKeys,
  item: StoredItem,
  getDelayMs: (record: ItemRecord) => number,
): Op[] {
  const { record } = item
  const returned = record.isReplaced
    ? withRemainingDelay(client, record)
    : { ...record, ...createDelay(client, getDelayMs(record)) }
  return createReturnOps(keys, item, returned)
}

/** Returns all such items, and ends the cancelled ones. @param getDelayMs the backoff for an item. */
export async function returnOrphans(
  context: DispatcherContext,
  keep: KeepOptions | undefined,
  getDelayMs: (record: ItemRecord) => number,
): Promise<undefined> {
  const { client, keys } = context
  const getWorkerKey = ({ record }: StoredItem) => keys.in('status/worker', `${record.worker}`)
  const toMove = (item: StoredItem) =>
    op.txn({
      compare: [isUnchanged(item)],
      success: createOrphanOps(client, keys, item, getDelayMs),
    })
  const end = (item: StoredItem) =>
    context.retry(() =>
      endCancelledItem({ client, keys, keep }, item, limitToSession(context.session)),
    )
  for (let after: string | undefined; ;) {
    const reads = [
      op.get(toRangeAfter(keys.all('v2/held'), after), { limit: 1_000 }),
      op.get(keys.all('status/worker'), { keysOnly: true }),
    ]
    const {
      responses: [held, workers],
    } = await context.retry(() =>
      client
        .txn()
        .then(...reads)
        .commit(),
    )
    // A worker's key that is younger than a claim is not the key with which the claim was made.
    const joinedAt = new Map(getKeyValues(workers).map((kv) => [kv.keyString, kv.createRevision]))
    const kvs = getKeyValues(held)
    const orphans = kvs
      .flatMap((kv) => parseItem(keys, kv) ?? [])
      .filter((item) => (joinedAt.get(getWorkerKey(item)) ?? Infinity) >= item.createRevision)
    let hasChanged = false
    for (const batch of toBatches(orphans, MOVES_PER_TXN)) {
      const moved = await context.move(batch.filter((one) => !one.record.isCancelled).map(toMove))
      const ended = await Promise.all(batch.filter((one) => one.record.isCancelled).map(end))
      hasChanged ||= [...moved, ...ended].includes(false)
    }
    if (hasChanged) continue
    if (kvs.length === getCount(held)) return
    after = kvs.at(-1)!.keyString
  }
}
