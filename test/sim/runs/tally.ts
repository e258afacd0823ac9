/** Computes statistics for a run. */

import type { CommittedEntry } from '../../checkers/committed.js'
import type { Operation } from '../../checkers/operation.js'

/** Counts leases that a leader revoked because they had expired. */
export function countExpiredLeases(committed: readonly CommittedEntry[]): number {
  return committed.filter(({ command, result }) => {
    return result?.ok && (command?.leaseRevoke?.leaderTerm ?? 0) !== 0
  }).length
}

/** Counts committed membership changes. */
export function countMembershipChanges(committed: readonly CommittedEntry[]): number {
  return committed.filter(({ change, result }) => {
    return change !== undefined && change.steps.length > 0 && (result?.ok ?? true)
  }).length
}

/**
 * Returns the longest time between two acknowledged writes, in milliseconds. `fromMs` and `toMs`
 * count as the times of the first and the last write.
 */
export function findLongestOutage(
  operations: readonly Operation[],
  fromMs: number,
  toMs: number,
): number {
  const times = operations
    .filter(({ call, answer }) => call.kind !== 'range' && answer?.kind === 'ok')
    .map(({ endedMs }) => endedMs!)
    .filter((ms) => ms >= fromMs && ms <= toMs)
    .sort((a, b) => a - b)
  let longest = 0
  let lastMs = fromMs
  for (const ms of [...times, toMs]) {
    longest = Math.max(longest, ms - lastMs)
    lastMs = ms
  }
  return longest
}
