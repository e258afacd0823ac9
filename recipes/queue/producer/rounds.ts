/** Decides which waiting calls of a queue can be sent together without changing their order. */

import { countLeading, type LinedWrite, ROUND_WRITES_MAX } from '../../core/outage/write-line.js'
import { ITEMS_PER_TXN } from './insert-batch.js'
import { countFittingCalls } from './merged-inserts.js'
import { type NewItem, splitIntoBatches } from './new-item.js'

/** A call that adds items. */
export interface Addition {
  readonly method: 'enqueue' | 'upsert'
  readonly items: readonly NewItem[]
}

/** Returns how many of the first calls form the next round. */
export function countRound(writes: readonly LinedWrite<Addition>[]): number {
  const { data, waiting } = writes[0]!
  // An upsert takes several round trips. Concurrent ones have an order only after an outage.
  if (data.method === 'upsert')
    return countLeading(writes, (one) => one.data.method === 'upsert' && !one.isLate)
  // A larger round could fill the send limit with retries that wait for an earlier call.
  let room = ROUND_WRITES_MAX
  const count = countLeading(writes, ({ data: { method, items } }) => {
    room -= items.length
    return method === 'enqueue' && room >= 0 && isOneBatch(items)
  })
  if (count === 1 || waiting.client.guarantees.order === 'as issued') return count
  const calls = writes
    .slice(0, count)
    .map((one) => ({ items: one.data.items, waiting: one.waiting }))
  return countFittingCalls(calls, 0)
}

function isOneBatch(items: readonly NewItem[]): boolean {
  if (items.length === 1) return true
  const [batch] = splitIntoBatches(items, ITEMS_PER_TXN)
  return batch?.length === items.length
}
