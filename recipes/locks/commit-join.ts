/**
 * Sends the transaction with which a contender joins a queue. A session with many keys first tries
 * one transaction for many contenders, on the condition that all their queues are empty. That has
 * the same effect as their own transactions would have.
 */

import { compare, type Op, type TxnResult } from '../../client/index.js'
import { MergedWrites } from '../core/merging/merged-writes.js'
import type { SessionLease } from '../core/session/session-lease.js'
import type { GrantPolicy } from './grant-policy.js'

const joins = new MergedWrites()

/** The result of a join. It may lack the responses to the reads if no other key is in the queue. */
export type JoinResult = Pick<TxnResult, 'succeeded' | 'responses' | 'revision'>

/**
 * Puts a contender's key, together with those of others or by calling `commitAlone`.
 *
 * @throws as `Txn.commit`.
 */
export function commitJoin(
  session: SessionLease,
  { queuePrefix: prefix }: GrantPolicy,
  put: Op,
  commitAlone: () => Promise<JoinResult>,
): Promise<JoinResult> {
  if (prefix === undefined || !session.shouldMergeWrites) return commitAlone()
  const condition = compare({ prefix }).missing()
  const merged = joins.tryCommit(session.client, { prefix, condition, write: put })
  if (merged === undefined) return commitAlone()
  return merged.then((revision) =>
    revision === undefined ? commitAlone() : { succeeded: true, responses: [], revision },
  )
}
