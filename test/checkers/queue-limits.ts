/** Checks the claims of one queue against its groups and limits: Q7 to Q9 in queue-rules.ts. */

import type { ItemEvent } from './queue-history.js'
import type { QueueTiming, ReportViolation } from './queue-record.js'

/** Above this interval, a new dispatcher relies on the wall clock of the one before it. */
const MONOTONIC_INTERVAL_MS_MAX = 2_000

/** Checks Q7. */
export function checkGroupOrder(events: readonly ItemEvent[], report: ReportViolation): void {
  /** The unfinished items of each group, in the order of the log. */
  const groups = new Map<string, Set<string>>()
  /** An item keeps its turn if the limit is lowered. */
  const limitsAtTurn = new Map<string, number>()
  for (const { id, kind, key, record, limits, revision } of events) {
    if (record.group === undefined) continue
    const unfinished = groups.get(record.group) ?? new Set()
    groups.set(record.group, unfinished.add(id))
    if (!key.startsWith('v2/group/') && !limitsAtTurn.has(id))
      limitsAtTurn.set(id, limits.groupConcurrency ?? 1)
    if (kind === 'claimed') {
      const ids = [...unfinished]
      const earlier = ids.slice(0, ids.indexOf(id))
      if (earlier.length >= limitsAtTurn.get(id)!)
        report('Q7', id, `was claimed at revision ${revision} before the end of ${earlier}`)
    }
    if (
      kind === 'dead' ? !record.terms?.holdsGroup : ['acked', 'removed', 'purged'].includes(kind)
    ) {
      unfinished.delete(id)
      limitsAtTurn.delete(id)
    }
  }
}

/** Checks Q8. */
export function checkConcurrency(events: readonly ItemEvent[], report: ReportViolation): void {
  const held = new Set<string>()
  for (const { id, kind, limits, revision } of events) {
    if (kind === 'claimed') {
      if (held.size >= (limits.concurrency ?? Number.POSITIVE_INFINITY))
        report(
          'Q8',
          id,
          `was claimed at revision ${revision} beside ${[...held]}; the limit is ${limits.concurrency}`,
        )
      held.add(id)
    } else if (kind !== 'rewritten') held.delete(id)
  }
}

/** Checks Q9. A claim that only ends its item starts no handler, and does not count. */
export function checkRate(
  events: readonly ItemEvent[],
  { applied, driftMax, aheadMsMax }: QueueTiming,
  report: ReportViolation,
): void {
  const claims = events.filter(({ kind, isEnding }) => kind === 'claimed' && !isEnding)
  for (const [i, { id, revision, limits }] of claims.entries()) {
    if (limits.rate === undefined) continue
    const { limit, intervalMs } = limits.rate
    const first = claims[i - limit]
    if (first?.limits.rate !== limits.rate) continue
    const { atMs } = applied[revision]!
    const spanMs = atMs - applied[first.revision]!.startedAtMs
    const skewMs = intervalMs > MONOTONIC_INTERVAL_MS_MAX ? 2 * driftMax * atMs + 1 : 0
    if (spanMs * (1 + driftMax) + aheadMsMax + skewMs < intervalMs)
      report(
        'Q9',
        id,
        `was claim ${limit + 1} in ${spanMs.toFixed(0)} ms at revision ${revision}; the limit is ${limit} in ${intervalMs} ms`,
      )
  }
}
