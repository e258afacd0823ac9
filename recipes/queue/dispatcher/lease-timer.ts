/**
 * Measures a short time across processes without their wall clocks: a lease that is never renewed
 * shows how many whole seconds have passed since its grant. A Raft election can only make that less.
 */

import type { Keyspace } from '../../../client/index.js'
import { hasCode } from '../../core/errors.js'

/** The longest time that a timer is sure to show, in milliseconds. */
export const TIMER_MS_MAX = 2_000
/** A timer only shortens a wait, so it is not worth a long one. */
const REQUEST = { timeoutMs: 1_000 } as const

/** Returns the id of a new timer, or undefined if the request fails. */
export function startTimer(client: Keyspace): Promise<string | undefined> {
  return client.lease.grant(TIMER_MS_MAX / 1_000 + 1, REQUEST).then(
    ({ id }) => `${id}`,
    () => undefined,
  )
}

/** Returns a lower bound on the time since a timer was started, in milliseconds. Never rejects. */
export async function readTimer(client: Keyspace, id: string): Promise<number> {
  try {
    const { grantedTtlSeconds, ttlSeconds } = await client.lease.timeToLive(BigInt(id), REQUEST)
    // The time that is left is rounded down.
    return Math.max(0, grantedTtlSeconds - ttlSeconds - 1) * 1_000
  } catch (error) {
    return hasCode(error, 'lease-not-found') ? TIMER_MS_MAX : 0
  }
}
