/** Finds locks that are held for too long, and elections that no candidate can win. */

import { listTerms } from '../recipes/inspect/lock-history.js'
import type { Reader } from '../recipes/inspect/reader.js'
import type { LockSummary } from '../recipes/inspect/summaries.js'
import { countOf, formatSpan } from '../recipes/inspect/wording.js'
import type { Verdict } from './report.js'

const OLD_LOCK_MS = 5 * 60_000
/** With waiters, a hold is too long after this time, and ten times the longest of the earlier ones. */
const UNUSUAL_MS_MIN = 15_000
const EARLIER_TERMS_MIN = 3
/** Upper bound on the histories that are read for locks which are findings by their age alone. */
const HISTORIES_MAX = 10

/** Returns the longest earlier hold of the locks that may be held unusually long, by path. */
export async function readUsualHolds(
  reader: Reader,
  locks: readonly LockSummary[],
  nowMs: number,
): Promise<Map<string, number>> {
  const usual = new Map<string, number>()
  const suspects = locks.filter(
    (one) => one.waiting > 0 && measureHeldMs(one, nowMs) > UNUSUAL_MS_MIN,
  )
  const isOld = (lock: LockSummary) => measureHeldMs(lock, nowMs) > OLD_LOCK_MS
  const old = suspects.filter(isOld).slice(0, HISTORIES_MAX)
  for (const { path } of [...old, ...suspects.filter((one) => !isOld(one))]) {
    const { items } = await listTerms(reader, path)
    // A term that began before the search has lasted no longer than since its request.
    const asked = await reader.readTimes(
      items.flatMap((one) => (one.isCut ? one.fencingToken : [])),
    )
    const spans = items.flatMap(({ fromMs, toMs, fencingToken }) =>
      fromMs && toMs ? [toMs - (asked.get(fencingToken) ?? fromMs)] : [],
    )
    if (spans.length >= EARLIER_TERMS_MIN) usual.set(path, Math.max(...spans))
  }
  return usual
}

/** @param usualMs the longest earlier hold, if it has been read. */
export function checkLock(lock: LockSummary, nowMs: number, usualMs?: number): Verdict | false {
  const heldMs = measureHeldMs(lock, nowMs)
  if (heldMs <= Math.min(OLD_LOCK_MS, 10 * (usualMs ?? OLD_LOCK_MS))) return false
  const owner = lock.holders[0]!.owner.slice(0, 200) || 'A client'
  const usual = usualMs === undefined ? '' : ` Earlier holders took at most ${formatSpan(usualMs)}.`
  return {
    severity: 'warning',
    problem: `held for ${lock.holders[0]!.isGrantUnknown ? 'up to ' : ''}${formatSpan(heldMs)}`,
    detail: `${owner} holds it, with ${countOf(lock.waiting, 'waiter')}.${usual}`,
    remedy:
      "Restart the holder if it hangs, and give the call a handlerTimeoutMs. 'conclave locks <lock>' shows it.",
  }
}

/** Finds a key without a lease in front of the candidates. */
export function checkElection({ holders: [first], waiting }: LockSummary): Verdict | false {
  return (
    first?.leaseId === 0n && {
      severity: 'error',
      problem: 'no leader',
      detail: `The key '${first.key}' belongs to no process, and blocks ${countOf(waiting, 'candidate')}.`,
      remedy: "Check its value, and delete it with 'conclave del'.",
    }
  )
}

/** Holds and elections are meant to last. Without a Coordinator, an election looks like a lock. */
function measureHeldMs({ kind, holders: [first] }: LockSummary, nowMs: number): number {
  return kind === 'lock-or-leader' || kind === 'hold' ? 0 : nowMs - (first?.sinceMs ?? nowMs)
}
