/** Wakes the waiters of a semaphore. A waiter that is woken checks its permits itself. */

import { compare, type KeyValue, op } from '../../client/index.js'
import { commitUntil } from '../core/commits/commit.js'
import type { GrantedKey } from './grant-policy.js'
import { decodeClaim, encodeClaim } from './semaphore-value.js'

/** Upper bound on the waiters that one transaction wakes. The last of them wakes the next ones. */
const WAKE_MAX = 60

/**
 * Returns the claims whose followers a new holder must wake: its own, and the later ones that fit.
 * Returns none if its key has been put again, since a later waiter then has that task.
 *
 * @param claims the holder's claim and those behind it, oldest first.
 * @param free the permits that older claims leave.
 */
export function findClaimsToPut(claims: readonly KeyValue[], free: number): KeyValue[] {
  if (claims[0]?.version !== 1) return []
  let sum = 0
  return claims.slice(0, Math.min(WAKE_MAX, claims.length - 1)).filter((kv) => {
    sum += decodeClaim(kv).permits
    return sum <= free
  })
}

/**
 * Puts each claim a second time, which wakes the waiter behind it. Skips claims that have been put
 * again or deleted. Transient failures are retried while the permits are held.
 */
export async function wakeFollowers(held: GrantedKey, claims: readonly KeyValue[]) {
  const { client } = held.session
  const puts = claims.map((kv) => {
    const put =
      kv.keyString === held.key
        ? op.put(kv.key, encodeClaim({ ...decodeClaim(kv), granted: true }), { ignoreLease: true })
        : op.put(kv.key, '', { ignoreValue: true, ignoreLease: true })
    return op.txn(client.txn().if(compare(kv.key).modRevision('=', kv.createRevision)).then(put))
  })
  const commit = () =>
    client
      .txn()
      .then(...puts)
      .commit({ signal: held.signal })
  try {
    await commitUntil(client, () => held.state !== 'held', commit, held.signal)
  } catch {
    // The next waiter is then woken when the permits are released.
  }
}
