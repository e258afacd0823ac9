/**
 * Moves items from the old keys `live/item/<id>` to the keys under `v2/`. Nothing moves them back.
 *
 * Releases up to 0.6 have stored items there. A dispatcher migrates them when it is elected. A call
 * that changes an item also moves it.
 *
 * Each move is one transaction on the condition that the old key is unchanged, and keeps the item's
 * revision. A migration can therefore stop at any point, or run twice at once.
 */

import { compare, type Op, op } from '../../../client/index.js'
import { createReplacementOps, guardLocated } from '../lookup/changes.js'
import { createKeyReader, locateItems } from '../lookup/locate.js'
import { withRemainingDelay } from '../store/delays.js'
import { limitToSession } from '../store/guarded.js'
import { INLINE_BYTES_MAX } from '../store/item-value.js'
import { toBatches, toRangeAfter } from '../store/key-batches.js'
import { createReturnOps } from '../store/moves.js'
import { getFirstKeyValue, hasSucceeded } from '../store/responses.js'
import { isUnchanged, parseItem, type StoredItem, withOldValue } from '../store/stored-item.js'
import { type DispatcherContext, MOVES_PER_TXN } from './context.js'

const PAGE_KEYS = 1_024

/**
 * Moves all items that are in old keys when it starts. It keeps one page of them in memory.
 *
 * @throws {ConclaveError} `no-space`, or any other error that a retry cannot resolve.
 */
export async function migrateItems(context: DispatcherContext): Promise<void> {
  const { client, keys, session } = context
  const options = { ...limitToSession(session), limit: PAGE_KEYS }
  for (let after: string | undefined; ;) {
    const range = toRangeAfter(keys.all('live/item'), after)
    const { kvs, more } = await context.retry(() => client.kv.getAll(range, options))
    const items = kvs.flatMap((kv) => parseItem(keys, kv) ?? [])
    for (const batch of toBatches(items, MOVES_PER_TXN)) {
      const moves = await context.commit(await createMoves(context, batch))
      const failed = batch.filter((_, i) => !hasSucceeded(moves[i]!.result))
      await Promise.all(failed.map(({ id }) => resolveConflict(context, id)))
    }
    if (!more) return
    after = kvs.at(-1)!.keyString
  }
}

/** Returns a transaction for each item, which fails if the item has changed or its id is in use. */
async function createMoves(
  context: DispatcherContext,
  items: readonly StoredItem[],
): Promise<Op[]> {
  const { client, keys } = context
  // A value never changes without its record, so it needs no condition of its own.
  const small = items.filter(({ record }) => record.bytes <= INLINE_BYTES_MAX)
  const reads = await context.commit(small.map(({ id }) => op.get(keys.in('value', id))))
  const values = new Map(small.map((item, i) => [item, getFirstKeyValue(reads[i]!.result)]))
  return items.map((item) => {
    const { id, record } = withOldValue(item, values.get(item))
    const isIdFree = (['at', 'v2/ready', 'v2/held'] as const).map((folder) =>
      compare(keys.in(folder, id)).missing(),
    )
    return op.txn({
      compare: [isUnchanged(item), ...isIdFree],
      success: createReturnOps(keys, item, withRemainingDelay(client, record)),
    })
  })
}

/**
 * Moves an item as it is now, if it is still in its old key. A store that both 0.2 and 0.3 have
 * written can have one id in both layouts. That counts as an upsert.
 */
async function resolveConflict(context: DispatcherContext, id: string): Promise<void> {
  const { client, keys, session } = context
  const reader = createKeyReader(client, limitToSession(session))
  const locate = () => locateItems(reader, keys, [id], () => [keys.in('live/item', id)])
  for (;;) {
    const found = (await context.retry(locate))[0]!
    const [item, old] = [found.item, parseItem(keys, found.more[0])]
    if (item === undefined || old === undefined) return
    // With `id`, the move also overwrites a key `at/<id>` that points to no item.
    const success =
      item.folder === 'old'
        ? createReturnOps(keys, item, { ...withRemainingDelay(client, item.record), id })
        : [
            ...createReplacementOps(keys, found, withRemainingDelay(client, old.record)),
            op.delete(old.key),
          ]
    await context.commit([
      op.txn({ compare: [isUnchanged(old), ...guardLocated(keys, found)], success }),
    ])
  }
}
