/** Gives idle released consumers the ready items for which today's workers have no room. */

import type { Op } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import type { ReadyItems } from '../dispatcher/ready-items.js'
import { MOVES_PER_TXN, type Term } from '../dispatcher/term.js'
import { createExportOp } from './export-items.js'
import type { Importer } from './importer.js'
import { suitsReleasedConsumer } from './producer-route.js'

/** Time for the importer's watch to report a move, in milliseconds. */
const PAUSE_MS = 50

/** Returns a function to call whenever the dispatcher has offered all that it can. */
export function shareSpareItems(term: Term, ready: ReadyItems, importer: Importer): () => void {
  const { client, keys, signal } = term
  const findSpare = (takenCount: number) => {
    const item = takenCount < Math.min(importer.consumerRoom, MOVES_PER_TXN) && ready.peek()
    return typeof item === 'object' && suitsReleasedConsumer(item.record) ? item : undefined
  }
  const task = term.createTask(async () => {
    const ops = new Map<string, Op>()
    for (let item = findSpare(0); item && !ops.has(item.id); item = findSpare(ops.size)) {
      ready.delete(item.key, item.modRevision)
      ops.set(item.id, createExportOp(client, keys, item, ops.size))
    }
    await term.commit([...ops.values()])
    await sleep(client.clock, PAUSE_MS, signal)
    return undefined
  })
  return () => findSpare(0) && task.request()
}
