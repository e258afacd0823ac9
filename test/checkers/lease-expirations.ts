/**
 * Checks that no lease expires early, judging by what clients can observe.
 *
 * Clients put keys under `x/` with a lease, and never delete them. If such a key is deleted and its
 * lease was not revoked, the lease had expired by the time the event arrived. A response to a grant
 * or keep-alive guarantees the TTL, counted from the request. Ids that were granted twice are
 * skipped, because an event does not show which of the two leases it belongs to.
 */

import { EventType } from '../../client/wire/generated/kv.js'
import type { LeaseRecord } from './lease-record.js'
import type { Violation } from './operation.js'
import type { StoreHistory } from './store-history.js'

const PREFIX = 'x/'

/** Result of {@link checkLeaseExpirations}. */
export interface LeaseExpirations {
  /** Number of leases that expired. */
  readonly expired: number
  readonly violations: readonly Violation[]
}

/** Checks all leases. @param observedMs when the events of each revision arrived. */
export function checkLeaseExpirations(
  records: readonly LeaseRecord[],
  storeHistory: StoreHistory,
  observedMs: ReadonlyMap<number, number>,
): LeaseExpirations {
  const revoked = new Set(records.filter(mayHaveRevoked).map(({ leaseId }) => leaseId))
  const grants = new Map<bigint, number>()
  for (const { leaseId } of records.filter(mayHaveGranted))
    grants.set(leaseId, (grants.get(leaseId) ?? 0) + 1)
  const expired = new Set<bigint>()
  const violations: Violation[] = []
  for (const { type, kv, prev, revision } of storeHistory.events) {
    const lease = prev?.lease ?? 0n
    if (type !== EventType.DELETE || !kv.key.startsWith(PREFIX)) continue
    if (lease === 0n || revoked.has(lease)) continue
    expired.add(lease)
    if (grants.get(lease) !== 1) continue
    const endedMs = observedMs.get(revision) ?? Number.POSITIVE_INFINITY
    const early = records.find(
      (record) => record.leaseId === lease && guaranteedUntilMs(record) > endedMs,
    )
    if (early === undefined) continue
    const { kind, process } = early
    const guarantee = `${kind} by ${process} guaranteed it until ${guaranteedUntilMs(early).toFixed(1)} ms`
    const message = `lease ${lease} had expired at ${endedMs.toFixed(1)} ms (${kv.key}@${revision})`
    violations.push({ rule: 'lease expired early', message: `${message}; a ${guarantee}` })
  }
  return { expired: expired.size, violations }
}

function mayHaveGranted({ kind, answer }: LeaseRecord): boolean {
  return kind === 'grant' && answer?.kind !== 'failed' && answer?.kind !== 'rejected'
}

function mayHaveRevoked({ kind, answer }: LeaseRecord): boolean {
  return kind === 'revoke' && answer?.kind !== 'failed' && answer?.kind !== 'rejected'
}

function guaranteedUntilMs({ kind, answer, beganMs }: LeaseRecord): number {
  const isRenewal = kind === 'grant' || kind === 'keepAlive'
  if (!isRenewal || answer?.kind !== 'ok') return Number.NEGATIVE_INFINITY
  return beganMs + 1000 * answer.ttlSeconds
}
