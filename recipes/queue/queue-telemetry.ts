/** Reads the depth and age of a queue for metrics. */

import type { Client, Keyspace } from '../../client/index.js'
import type { QueueReading } from '../../client/internal.js'
import type { KnownItem } from './known-item.js'
import type { KnownItems } from './known-items.js'

/** Time limit of a request for a metric, so that a cluster that is down does not delay the others. */
export const METRIC_REQUEST = { timeoutMs: 2_000 } as const

/** Measures a consumer's copy of a queue. Undefined while the copy is incomplete. */
export async function measureQueue(
  client: Keyspace,
  items: KnownItems,
): Promise<QueueReading | undefined> {
  if (!items.isSynced) return undefined
  const { heads, ...counts } = items.summarize()
  const ages = heads.map((item) => measureWaitMs(client, item) ?? 0)
  return { ...counts, ageMs: Math.max(0, ...ages, ...(await readStoredAges(client, heads))) }
}

/** Returns how long this process has seen an item ready. Undefined if it has not noted the time. */
export function measureWaitMs({ clock }: Keyspace, { dueAtMs }: KnownItem): number | undefined {
  return dueAtMs === 0 ? undefined : Math.max(0, clock.now() - dueAtMs)
}

/** Asks the cluster, which also knows how long items had waited before this consumer started. */
async function readStoredAges(client: Keyspace, items: readonly KnownItem[]): Promise<number[]> {
  const fresh = items.filter(({ record }) => record?.attempts === 0)
  const dueTimes = fresh.map(({ record }) => record?.dueMs ?? 0)
  const revisions = fresh.map(({ itemRevision }) => itemRevision)
  const { maintenance } = client as Partial<Client>
  const times = await maintenance?.revisionTimes(revisions, METRIC_REQUEST).catch(() => undefined)
  return (times ?? []).map((writtenMs, i) =>
    writtenMs === undefined ? 0 : client.clock.wall() - Math.max(writtenMs, dueTimes[i]!),
  )
}
