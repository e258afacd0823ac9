/** Finds out whether another process still renews its lease. */

import type { Keyspace } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { hasCode, isTransient } from '../../core/errors.js'

/** Upper bound on the time between two renewals of a registry's lease, whatever its TTL. */
export const RENEWAL_MS_MAX = 2_000
const POLL_MS = 1_000
/** The same while the renewal of a live process is due. */
const FIRST_POLL_MS = 250
/** Time after which a lease that cannot be read counts as renewed. Most would have expired. */
const UNREADABLE_MS = 30_000

/**
 * Resolves when the lease is renewed, the client closes, or the signal aborts. Never rejects.
 *
 * The last renewal of a dead process can arrive late, so only a second one is certain to show life.
 */
export async function waitForRenewal(
  client: Keyspace,
  lease: bigint,
  signal: AbortSignal,
): Promise<void> {
  const { clock } = client
  const dueMs = clock.now() + RENEWAL_MS_MAX + POLL_MS
  let latestExpiryMs = Number.POSITIVE_INFINITY
  while (!signal.aborted && !client.closed) {
    try {
      const sentMs = clock.now()
      const { ttlSeconds } = await client.lease.timeToLive(lease, { signal, timeoutMs: POLL_MS })
      // An expired lease reports 0 until it is revoked.
      if (ttlSeconds > 0 && sentMs + 1_000 * ttlSeconds > latestExpiryMs) return
      // The store rounds down.
      latestExpiryMs = Math.min(latestExpiryMs, clock.now() + 1_000 * (ttlSeconds + 1))
    } catch (error) {
      if (!isTransient(error) && !hasCode(error, 'lease-not-found'))
        return sleep(clock, UNREADABLE_MS, signal)
      // A new leader extends all leases.
      latestExpiryMs = Number.POSITIVE_INFINITY
    }
    await sleep(clock, clock.now() < dueMs ? FIRST_POLL_MS : POLL_MS, signal)
  }
}
