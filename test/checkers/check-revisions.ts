/**
 * Checks strict serializability using the revisions in the responses.
 *
 * Every etcd response contains a revision, so the order in which operations took effect is known.
 * Given that order, the checker applies these rules:
 *
 * 1. *claimed once*: no two responses to writes contain the same new revision;
 * 2. *unclaimed* changes, whose revisions are not in any response, come from operations with an
 *    unknown outcome, at most one from each operation, and never from failed operations
 *    (revisions/unclaimed.ts);
 * 3. *real time*: an operation that starts after another one has ended must be ordered after it
 *    (revisions/real-time.ts);
 * 4. *state*: each call is executed on the state at its revision. The response must match in every
 *    field, and a change must cause exactly the events at that revision;
 * 5. *rejections* must be possible (revisions/rejections.ts);
 * 6. *repeats*: if the log is known, each request was executed as often as its responses allow
 *    (revisions/repeats.ts).
 *
 * Checking n operations takes O(n log n) time, most of it for sorting.
 */

import { describeOperation } from './describe-value.js'
import type { Operation, Violation } from './operation.js'
import { type Claim, toClaim } from './revisions/claim.js'
import { Compactions } from './revisions/compactions.js'
import { checkRealTime, RealTime } from './revisions/real-time.js'
import { checkRejection, type RejectionContext } from './revisions/rejections.js'
import { checkRepeats } from './revisions/repeats.js'
import { Sweep } from './revisions/sweep.js'
import { findUnclaimed, ValueWriters } from './revisions/unclaimed.js'
import { type StoreHistory, StoreHistoryIndex } from './store-history.js'

/** Maximum number of reported violations, because one error can cause many. */
const VIOLATIONS_MAX = 20

/**
 * Checks all rules. @returns the violations.
 *
 * @param operations all operations on the checked keys, in any order. Apart from them, only
 *   expiring leases may change these keys. Values should be unique.
 */
export function checkRevisions(
  operations: readonly Operation[],
  storeHistory: StoreHistory,
): Violation[] {
  const index = new StoreHistoryIndex(storeHistory)
  const writers = new ValueWriters(operations)
  const answered = operations.flatMap((operation) => toClaim(operation) ?? [])
  const existing = answered.filter((claim) => exists(claim, storeHistory))
  const found = findUnclaimed(existing, writers, index)
  const claims = [...existing, ...found.claims]
  const time = new RealTime(claims)
  const compactions = new Compactions(storeHistory, operations)
  const violations = [
    ...answered
      .filter((claim) => !exists(claim, storeHistory))
      .map((claim) => reportMissingRevision(claim, storeHistory)),
    ...findDuplicateClaims(existing),
    ...found.violations,
    ...claims.flatMap((claim) => checkRealTime(claim, time) ?? []),
    ...new Sweep(index, compactions).check(claims),
    ...checkRejections(operations, { storeHistory: index, time, compactions }),
    ...(storeHistory.log === undefined ? [] : checkRepeats(operations, writers, storeHistory.log)),
  ]
  return violations.slice(0, VIOLATIONS_MAX)
}

function exists({ revision, changes }: Claim, storeHistory: StoreHistory): boolean {
  return revision >= (changes ? 2 : 1) && revision <= storeHistory.revision
}

/**
 * Reports a response whose revision is not in the history. If the history comes from a watch, the
 * watch may have ended too early, so the check is undecided.
 */
function reportMissingRevision(
  { operation, revision }: Claim,
  storeHistory: StoreHistory,
): Violation {
  const message = `${describeOperation(operation)}: revision ${revision} does not exist`
  if (storeHistory.log !== undefined || revision <= storeHistory.revision)
    return { rule: 'existence', message }
  return { rule: 'existence', message: `${message} in the watch`, undecided: true }
}

function findDuplicateClaims(claims: readonly Claim[]): Violation[] {
  const claimants = new Map<number, Operation>()
  return claims.flatMap(({ changes, revision, operation }) => {
    const other = changes ? claimants.get(revision) : undefined
    if (changes) claimants.set(revision, operation)
    if (other === undefined) return []
    const both = `${describeOperation(other)} and ${describeOperation(operation)}`
    return { rule: 'claimedTwice', message: `both claim revision ${revision}: ${both}` }
  })
}

function checkRejections(operations: readonly Operation[], context: RejectionContext): Violation[] {
  return operations.flatMap((operation) => {
    const { answer } = operation
    if (answer?.kind !== 'rejected') return []
    const wrong = checkRejection(operation, answer.error, context)
    if (wrong === undefined) return []
    return { rule: 'rejection', message: `${describeOperation(operation)}: ${wrong}` }
  })
}
