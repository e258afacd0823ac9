/**
 * Stores the failure of an item without filling the store. An item is accepted with room for one
 * attempt, but each retry adds history, and an error can be many times as large as its item.
 */

import type { Keyspace, Txn } from '../../../client/index.js'
import { type Failure, shortenFailure } from '../../core/failure-record.js'
import { isHeldBack, isNoRoom, markBacklog } from '../../core/no-room.js'
import type { QueueKeys } from './keys.js'

/** Time for which failures stay short once one had no room, since finding that out can be slow. */
const SHORT_MS = 30_000

const shortUntilMs = new WeakMap<QueueKeys, number>()

/**
 * Calls `commit` with an empty transaction and the failure to store, and again with a short failure
 * if there is no room. Waits for compactions as a producer does, but is not refused.
 */
export async function writeFailure<T>(
  client: Keyspace,
  keys: QueueKeys,
  failure: Failure,
  commit: (txn: Txn, failure: Failure) => Promise<T>,
): Promise<T> {
  try {
    if (client.clock.now() >= (shortUntilMs.get(keys) ?? Number.NEGATIVE_INFINITY))
      return await commit(markBacklog(client.txn(), `${keys.name}/`), failure)
  } catch (error) {
    if (!isHeldBack(error)) throw error
    shortUntilMs.set(keys, client.clock.now() + SHORT_MS)
  }
  const short = shortenFailure(failure)
  try {
    // A backlog of one key is never too large, so this only waits while history fills the store.
    return await commit(markBacklog(client.txn(), keys.one('tail')), short)
  } catch (error) {
    if (!isNoRoom(error)) throw error
  }
  return commit(client.txn(), short)
}
