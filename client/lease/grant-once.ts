/** Grants a lease although responses may be lost. */

import { ConclaveError } from '../errors.js'
import { getRunningClock, measureBlockedMs } from '../host/blocked-time.js'
import type { Clock } from '../host/clock.js'
import { type Random, randomId } from '../host/random.js'
import type { RequestOptions } from '../options/request-options.js'
import type { Lease } from './granted-lease.js'

/** The parts of a client that grant leases. */
export interface Grantor {
  readonly clock: Clock
  readonly random: Random
  readonly lease: {
    grant(ttlSeconds: number, options: RequestOptions & { id: bigint }): Promise<Lease>
    keepAliveOnce(id: bigint, options: RequestOptions): Promise<number>
  }
}

const TRIES_MAX = 3

/**
 * Grants a lease without leaving an unused one behind.
 *
 * The client chooses the lease id. If the outcome is unknown, the same request is retried;
 * `lease-exists` then means that the first one was applied.
 *
 * @throws {ConclaveError} `unavailable`, `outcome-unknown`, ….
 */
export async function grantOnce(
  client: Grantor,
  ttlSeconds: number,
  { signal, timeoutMs, metadata }: RequestOptions = {},
  chooseId = () => randomId(client.random),
): Promise<Lease> {
  const running = getRunningClock(client.clock)
  const beganAtMs = running.now()
  let id = chooseId()
  let outcomeUnknown = false
  for (let tries = 1; ; tries++) {
    const leftMs = timeoutMs && timeoutMs - (running.now() - beganAtMs)
    const options = {
      signal,
      timeoutMs: tries > 1 && leftMs !== undefined ? Math.max(1, leftMs) : leftMs,
      metadata,
    }
    try {
      const lease = await client.lease.grant(ttlSeconds, { id, ...options })
      const blockedMs = measureBlockedMs(client.clock, lease.grantedAtMs)
      if (blockedMs < (lease.ttlSeconds * 1000) / 2 || tries === TRIES_MAX) return lease
      // A blocked event loop has used up most of the TTL. The lease has no keys, and expires.
      id = chooseId()
      outcomeUnknown = false
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error
      const exists = error.code === 'lease-exists'
      if (exists && outcomeUnknown) {
        const grantedAtMs = client.clock.now()
        return { id, ttlSeconds: await client.lease.keepAliveOnce(id, options), grantedAtMs }
      }
      const isOver = tries === TRIES_MAX || signal?.aborted === true || (leftMs ?? 1) <= 0
      if (isOver || !(exists || error.outcomeUnknown)) throw error
      if (exists) id = chooseId()
      outcomeUnknown = error.outcomeUnknown
    }
  }
}
