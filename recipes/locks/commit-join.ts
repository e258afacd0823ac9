/**
 * Sends the transaction with which a contender joins a queue. A session with many keys first tries
 * one transaction for many contenders, on the condition that all their queues are empty. That has
 * the same effect as their own transactions would have.
 */

import { compare, type Txn, type TxnResult } from '../../client/index.js'
import { MergedWrites } from '../core/merging/merged-writes.js'
import type { SessionLease } from '../core/session/session-lease.js'
import type { GrantPolicy } from './grant-policy.js'

const joins = new MergedWrites()

/** The result of a join. It may lack the responses to the reads if no other key is in the queue. */
export type JoinResult = Pick<TxnResult, 'succeeded' | 'responses' | 'revision'>

/** Commits a transaction that puts a key and then reads its queue. @throws as `Txn.commit`. */
export async function commitJoin(
  session: SessionLease,
  { queuePrefix: prefix }: GrantPolicy,
  txn: Pick<Txn, 'parts'> & { commit(): Promise<JoinResult> },
): Promise<JoinResult> {
  if (prefix !== undefined && session.shouldMergeWrites) {
    const [condition, write] = [compare({ prefix }).missing(), txn.parts.success[0]!]
    const revision = await joins.tryCommit(session.client, { prefix, condition, write })
    if (revision !== undefined) return { succeeded: true, responses: [], revision }
  }
  return txn.commit()
}
