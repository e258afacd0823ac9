/** Gives idle legacy consumers the ready items for which today's workers have no room. */

import type { Op } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { type LegacyItemCache, LegacyQueue } from '../legacy/legacy-queue.js'
import { type DispatcherContext, MOVES_PER_TXN } from './context.js'
import type { ReadyItems } from './ready-items.js'

/** Time for the importer's watch to report a move, in milliseconds. */
const PAUSE_MS = 50

/** Returns a function to call whenever the dispatcher has offered all that it can. */
export function shareSpareItems(
  context: DispatcherContext,
  ready: ReadyItems,
  cache: LegacyItemCache,
): () => void {
  const { client, keys, signal } = context
  const legacy = new LegacyQueue(keys)
  const findSpare = (takenCount: number) => {
    const item = takenCount < Math.min(cache.consumerRoom, MOVES_PER_TXN) && ready.peek()
    return typeof item === 'object' && LegacyQueue.supports(item.record) ? item : undefined
  }
  const task = context.createTask(async () => {
    const ops = new Map<string, Op>()
    for (let item = findSpare(0); item && !ops.has(item.id); item = findSpare(ops.size)) {
      ready.delete(item.key, item.modRevision)
      ops.set(item.id, legacy.createExportOp(client, item, ops.size))
    }
    await context.commit([...ops.values()])
    await sleep(client.clock, PAUSE_MS, signal)
    return undefined
  })
  return () => findSpare(0) && task.request()
}
