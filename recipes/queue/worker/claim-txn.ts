/**
 * The transaction in which a worker claims items, acknowledges others, and writes its report,
 * which tells the dispatcher how many items it wants and which offers it has used.
 *
 * A worker has the key `status/worker/<worker>` on its session's lease. It holds an item while that
 * key exists and `v2/held/<id>` names it. Once the key is gone, the process joins with a new id.
 *
 * Invariants, whatever a dispatcher offers and however claim-batcher.ts fills the transaction:
 *
 * 1. One holder. A claim requires that the key in which the item waits is unchanged, and deletes it.
 *    Of two claims, the second therefore fails. The revision of the claim is the fencing token.
 * 2. No loss. The same transaction puts the item into `held/`, without a lease. It stays there until
 *    its worker settles it (here or in item-claim.ts), or is gone (../dispatcher/orphans.ts).
 * 3. No former holder settles. The transaction requires the worker's key, and an acknowledgement
 *    also that the key under `held/` is unchanged.
 * 4. No forgotten claim. The report is the new value of the worker's key, and so shows after a lost
 *    response whether the transaction was applied (../store/sequenced-key.ts). The worker retries
 *    until it knows, or until it gives up its key, which frees its items.
 *
 * A claim also requires that its offer stands, that the limits are those which the dispatcher
 * applied, and that the queue is not paused. Limits and pauses rely on that; the invariants do not.
 */

import { type Compare, compare, type Op, op } from '../../../client/index.js'
import type { PlannedAttempt } from '../store/attempts.js'
import type { GuardedOutcome } from '../store/guarded.js'
import { hasInlineValue } from '../store/item-value.js'
import type { QueueKeys } from '../store/keys.js'
import type { WorkerReport } from '../store/messages.js'
import { createGroupDepartures } from '../store/moves.js'
import { encodeRecord } from '../store/records.js'
import { isUnchanged, type StoredItem } from '../store/stored-item.js'
import type { Membership } from './membership.js'

/** A held item to acknowledge. */
export interface Ack {
  readonly item: StoredItem
  /** The operations that remove it. */
  readonly ops: readonly Op[]
  /** Size of what the operations store. */
  readonly bytes: number
  /** The consumer whose slot it frees, and how long that had the item. */
  readonly consumer: object | undefined
  readonly heldMs: number
  /** `rejected` may be due to another item. */
  resolve(outcome: GuardedOutcome): void
}

/** An item to claim. */
export interface Claim {
  /** The item as it was offered. */
  readonly item: StoredItem
  readonly heldKey: string
  /** Has the record for that key. */
  readonly attempt: PlannedAttempt
}

/** The contents of one transaction, which is applied whole or not at all. */
export interface ClaimTxn {
  readonly acks: readonly Ack[]
  readonly claims: readonly Claim[]
  /** Hold while the offer of these items stands, and the limits are unchanged. */
  readonly offerConditions: readonly Compare[]
  readonly report: WorkerReport
}

/** Returns the conditions for the offer, and one for each acknowledgement and then each claim. */
export function listConditions(keys: QueueKeys, { acks, claims, offerConditions }: ClaimTxn) {
  const isRunning = compare(keys.one('live/paused')).missing()
  return {
    offer: claims.length > 0 ? [...offerConditions, isRunning] : [],
    items: [...acks, ...claims].map(({ item }) => isUnchanged(item)),
  }
}

/**
 * Retries the transaction until its outcome is known. `workerKey` adds the condition on the worker's
 * key, and puts the report into it. Ends the membership if that key is gone.
 *
 * @returns the values of the claimed items whose records lack them; undefined if a condition failed.
 * @throws if the server rejects the transaction, or the worker ends.
 */
export async function commitClaimTxn(membership: Membership, txn: ClaimTxn) {
  const { keys, workerKey } = membership
  const { acks, claims, report } = txn
  const { offer, items } = listConditions(keys, txn)
  const writes: Op[] = []
  const reads: string[] = []
  for (const { ops } of acks) writes.push(...ops)
  for (const { heldKey, attempt } of claims)
    writes.push(op.put(heldKey, encodeRecord(attempt.record)))
  for (const { item } of claims) {
    writes.push(op.delete(item.key))
    if (!hasInlineValue(item.record)) reads.push(keys.in('value', item.id))
  }
  const groups = acks.map(({ item }) => item.record.group)
  writes.push(...createGroupDepartures(keys, groups))
  const conditions = offer.concat(items)
  const values = await workerKey.commit({ value: report, conditions, writes, reads })
  if (workerKey.revision === 0) {
    // Another commit would create the key again, although its items may have new holders.
    membership.lose('deleted')
    // An earlier request may have been applied before the key was deleted.
    workerKey.isInDoubt = true
  }
  return values
}
