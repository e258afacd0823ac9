/**
 * Finds out whether version 0.1 or 0.2 uses a queue, although none of its consumers runs.
 *
 * Those versions leave nothing in an empty queue once its markers have expired. So a trace shows
 * that they use it, but the lack of one proves nothing.
 */

import { type Keyspace, type Lease, type Op, op } from '../../../client/index.js'
import type { QueueKeys } from '../store/keys.js'
import { hasLegacyProducer, LegacyKeys, parseLegacyItem } from './layout.js'

const OLDEST = { sort: 'createRevision', order: 'ascending', limit: 1 } as const
/** The receipt that every enqueue of a later version writes together with its markers. */
const BATCH_RECEIPT = /^[0-9a-f]{27}\/batch$/

/** Leaves a trace for the producers that start while the legacy consumers are down. */
export function createTraceOp(keys: QueueKeys, lease: Lease): Op {
  return op.put(getTraceKey(keys), '', { lease })
}

/** Whether there is such a trace, or the oldest item or marker is from a legacy producer. */
export async function hasLegacyTraces(client: Keyspace, keys: QueueKeys): Promise<boolean> {
  const seen = keys.all('seen')
  const [trace, items, markers] = await Promise.all([
    client.kv.get(getTraceKey(keys)),
    client.kv.getAll(new LegacyKeys(keys).items, OLDEST),
    client.kv.getAll(seen, OLDEST),
  ])
  const item = parseLegacyItem(items.kvs[0])
  if (trace !== null || (item && hasLegacyProducer(item.record))) return true
  const maxCreateRevision = markers.kvs[0]?.createRevision
  if (maxCreateRevision === undefined) return false
  const { kvs } = await client.kv.getAll(seen, { maxCreateRevision })
  const endings = kvs.map(({ keyString }) => keyString.slice(seen.prefix.length))
  return (
    endings.some((one) => !one.includes('/')) && !endings.some((one) => BATCH_RECEIPT.test(one))
  )
}

function getTraceKey(keys: QueueKeys): string {
  return keys.receipt('legacy', 'consumer')
}
