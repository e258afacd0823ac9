/**
 * Checks that lock holders are notified of a loss in time:
 *
 * - *M4*: by the time the server revokes an expired lease, after which another contender can get
 *   the lock, the holder's signal has been aborted or the holder has released the lock;
 * - *M5*: the same when a member revokes a lease after a hang-up, unless the holder has been killed.
 *   Neither clocks nor pauses excuse two holders here.
 *
 * M4 is guaranteed only if clock rates are similar: a session ends a tenth of its TTL before the
 * lease may expire, so the server's clock may be faster by up to that margin. A paused process is
 * notified when it resumes. Keys that a client deletes and leases that a client revokes are
 * excluded, because the holder cannot predict either.
 */

import { EventType } from '../../client/wire/generated/kv.js'
import type { ModelEvent } from '../support/model/model.js'
import type { CommittedEntry } from './committed.js'
import type { LockRecord } from './lock-record.js'
import type { Violation } from './operation.js'

/**
 * Fraction of the TTL by which a session ends before its lease may expire; see the session option
 * `marginMs`.
 */
const MARGIN_PART = 0.1
/** Minimum TTL of a lease in milliseconds. */
const TTL_MS_MIN = 1_000

/** Bounds on the clock errors in a run. */
export interface ClockBounds {
  /** Highest rate of a server's clock, relative to true time. */
  readonly serverRateMax: number
  /** Lowest rate of a holder's clock. */
  readonly holderRateMin: number
  /** Maximum time by which a holder's clock may temporarily be ahead, in milliseconds. */
  readonly holderAheadMsMax: number
}

/** Input of the checker. */
export interface LossNotificationMaterial {
  readonly grants: readonly LockRecord[]
  readonly events: readonly ModelEvent[]
  /** Undefined if the log is not known, in which case nothing is checked. */
  readonly log: readonly CommittedEntry[] | undefined
  readonly clocks: ClockBounds
  /**
   * Whether a process was paused at this time, in milliseconds of true time (not of its own clock).
   */
  readonly pauses: (process: string, ms: number) => boolean
}

/** Whether sessions can be notified in time if the clocks stay within these limits. */
export function canNotifyInTime({ serverRateMax, holderRateMin, holderAheadMsMax }: ClockBounds) {
  const holderMsMax = (TTL_MS_MIN * (1 - MARGIN_PART) + holderAheadMsMax) / holderRateMin
  return holderMsMax < TTL_MS_MIN / serverRateMax
}

/** Checks M4 and M5. @returns the violations. */
export function checkLossNotifications(evidence: LossNotificationMaterial): Violation[] {
  const { grants, events, log, clocks, pauses } = evidence
  if (log === undefined) return []
  const expired = findExpiries(log)
  const deletions = collectDeletions(events)
  const violations: Violation[] = []
  for (const grant of grants) {
    const { process, key, leaseId, recipe, name, fencingToken, end } = grant
    const gone = deletions.get(key)?.find((revision) => revision > fencingToken)
    const expiry = gone === undefined ? undefined : expired.get(gone)
    if (expiry === undefined || expiry.lease !== leaseId) continue
    const { atMs, isHangUp } = expiry
    if (getNotifiedMs(end) <= atMs) continue
    if (!isHangUp && (!canNotifyInTime(clocks) || pauses(process, atMs))) continue
    const notified = end === undefined ? 'never notified' : `notified at ${getNotifiedMs(end)} ms`
    violations.push({
      rule: isHangUp ? 'lock M5' : 'lock M4',
      message: `${process} held ${recipe} ${name}, token ${fencingToken}; its lease was revoked at ${atMs} ms, and it was ${notified}`,
    })
  }
  return violations
}

/**
 * Returns the time at which the holder was notified or released the lock, in milliseconds: Infinity
 * if it did neither, -Infinity if the outcome of its release is unknown.
 */
function getNotifiedMs(end: LockRecord['end']): number {
  if (end === undefined) return Number.POSITIVE_INFINITY
  if (end.kind === 'unknown') return Number.NEGATIVE_INFINITY
  return end.kind === 'released' ? end.began.ms : end.moment.ms
}

/** Whether a member has proposed a revocation because its client hung up. */
export function isHangUpRevocation({ command }: CommittedEntry): boolean {
  return command?.leaseRevoke?.leaderTerm === 0 && command.appliedIndex > 0
}

/** A revocation that no client has requested. */
interface Expiry {
  readonly lease: bigint
  readonly atMs: number
  readonly isHangUp: boolean
}

/**
 * Returns the expirations by revision. Leases without keys are left out, because their expiration
 * does not create a revision.
 */
function findExpiries(log: readonly CommittedEntry[]): Map<number, Expiry> {
  const expired = new Map<number, Expiry>()
  let last = 0
  for (const entry of log) {
    const { command, result, atMs } = entry
    if (!result?.ok) continue
    const revision = (result.response as { header?: { revision?: number } }).header?.revision ?? 0
    const { ID = 0n, leaderTerm = 0 } = command?.leaseRevoke ?? {}
    const isHangUp = isHangUpRevocation(entry)
    if (revision > last && (leaderTerm !== 0 || isHangUp))
      expired.set(revision, { lease: ID, atMs, isHangUp })
    last = Math.max(last, revision)
  }
  return expired
}

/** Returns the revisions at which each key was deleted, in ascending order. */
function collectDeletions(events: readonly ModelEvent[]): Map<string, number[]> {
  const deletions = new Map<string, number[]>()
  for (const { revision, type, kv } of events) {
    if (type !== EventType.DELETE) continue
    const known = deletions.get(kv.key)
    if (known === undefined) deletions.set(kv.key, [revision])
    else known.push(revision)
  }
  return deletions
}
