/** Reads the depth and age of a queue for metrics. */

import { type Keyspace, type Op, op } from '../../../client/index.js'
import type { QueueReading } from '../../../client/internal.js'
import { toRangeAfter } from '../store/key-batches.js'
import type { QueueKeys } from '../store/keys.js'
import { createLengthOps } from '../store/locate.js'
import { formatPriority } from '../store/positions.js'
import { getFirstKeyValue, sumCounts } from '../store/responses.js'
import { parseItem } from '../store/stored-item.js'
/** Time limit of a request for a metric, so that a cluster that is down does not delay the others. */
export const METRIC_REQUEST = { timeoutMs: 2_000 } as const
/** Upper bound on the priorities whose first item is read for the age. */
const PRIORITIES_MAX = 8

/** Counts the items, and finds the ready one that has waited longest. */
export async function measureQueue(client: Keyspace, keys: QueueKeys): Promise<QueueReading> {
  const read = async (ops: readonly Op[]) =>
    (
      await client
        .txn()
        .then(...ops)
        .commit(METRIC_REQUEST)
    ).responses
  const folders = [keys.all('v2/ready'), keys.all('v2/turn')]
  const responses = await read([
    ...folders.map((range) => op.get(range, { limit: 1 })),
    ...createLengthOps(keys),
  ])
  const firsts = responses.slice(0, folders.length)
  let ageMs = 0
  for (const [i, range] of folders.entries()) {
    let item = parseItem(keys, getFirstKeyValue(firsts[i]))
    for (let count = 0; item !== undefined && count < PRIORITIES_MAX; count++) {
      const { priority, dueMs, atMs } = item.record
      ageMs = Math.max(ageMs, measureWaitMs(client, dueMs ?? atMs) ?? 0)
      const lower = toRangeAfter(range, range.prefix + formatPriority(priority - 1))
      item = parseItem(keys, getFirstKeyValue((await read([op.get(lower, { limit: 1 })]))[0]))
    }
  }
  return { depth: sumCounts(responses.slice(folders.length)), ready: sumCounts(firsts), ageMs }
}

/** Returns how long an item has been ready, by wall clocks. Undefined if it has no such time. */
export function measureWaitMs(
  { clock }: Keyspace,
  readyMs: number | undefined,
): number | undefined {
  return readyMs === undefined ? undefined : Math.max(0, clock.wall() - readyMs)
}
