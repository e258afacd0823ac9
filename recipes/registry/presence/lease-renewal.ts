/** Finds out whether another process still renews its lease. */

import type { Keyspace } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { hasCode, isTransient } from '../../core/errors.js'

const POLL_MS = 1_000
/** Time after which a lease that cannot be read counts as renewed. Most would have expired. */
const UNREADABLE_MS = 30_000

/** Resolves when the lease is renewed, the client closes, or the signal aborts. Never rejects. */
export async function waitForRenewal(
  client: Keyspace,
  lease: bigint,
  signal: AbortSignal,
): Promise<void> {
  const { clock } = client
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
    await sleep(clock, POLL_MS, signal)
  }
}
