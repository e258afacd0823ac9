/**
 * Revokes the leases of lost sessions that may still exist on the server.
 *
 * A restart or a change of leader restarts the TTL of every lease, so the keys of a lost session
 * can outlive it and block the next session of the same process.
 */

import type { Keyspace } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { commitUntil } from '../commits/commit.js'
import { waitAtMost } from '../waiting/time-limit.js'
import type { LeaseRenewal } from './lease-renewal.js'

/** Upper bound on abandoned leases per client. */
const LEASES_MAX = 64
/** Maximum time to retry a revocation, in milliseconds. */
const REVOKE_TIMEOUT_MS = 30_000
/** Maximum time that a revocation waits for keys to move to another lease, in milliseconds. */
const MOVE_TIMEOUT_MS = 5_000

interface AbandonedLease {
  /** End of its TTL, on the client's monotonic clock. */
  readonly endsAtMs: number
  /** Resolves once keys that must outlive the lease have moved to another one. */
  moves?: Promise<void>
  /** While this goes on, the lease drains and is not revoked; see lease-drain.ts. */
  readonly renewal: LeaseRenewal | undefined
}

const abandonedLeases = new WeakMap<Keyspace, Map<bigint, AbandonedLease>>()

/** Records the lease of a lost session, which may still exist. */
export function abandonLease(
  client: Keyspace,
  id: bigint,
  endsAtMs: number,
  renewal?: LeaseRenewal,
): void {
  const leases = abandonedLeases.get(client) ?? new Map<bigint, AbandonedLease>()
  abandonedLeases.set(client, leases)
  if (leases.size >= LEASES_MAX) reclaimLease(client, leases.keys().next().value!)
  leases.set(id, { endsAtMs, renewal })
}

/**
 * Delays the revocation of an abandoned lease until one of its keys has moved to another lease, but
 * for at most 5 s. Other clients then see the key updated, not deleted.
 *
 * @returns a function to call once the key has moved.
 */
export function delayRevocation(client: Keyspace, id: bigint): () => void {
  let finish = () => {}
  const move = new Promise<void>((resolve) => {
    finish = resolve
  })
  const lease = abandonedLeases.get(client)?.get(id)
  if (lease !== undefined) lease.moves = lease.moves?.then(() => move) ?? move
  return finish
}

/** Waits for the moves that {@link delayRevocation} has announced. */
export async function waitForMoves(client: Keyspace, id: bigint): Promise<void> {
  const moves = abandonedLeases.get(client)?.get(id)?.moves
  if (moves !== undefined) await waitAtMost(client, moves, MOVE_TIMEOUT_MS)
}

/** Forgets an abandoned lease after it was revoked or a session has resumed it. */
export function reclaimLease(client: Keyspace, id: bigint): void {
  const leases = abandonedLeases.get(client)
  leases?.get(id)?.renewal?.stop()
  leases?.delete(id)
}

/**
 * Revokes the abandoned leases of a client in the background, each at the end of its TTL. Call this
 * when the cluster has responded.
 */
export function revokeAbandonedLeases(client: Keyspace): void {
  for (const [id, lease] of abandonedLeases.get(client) ?? []) void revoke(client, id, lease)
}

async function revoke(
  client: Keyspace,
  id: bigint,
  { endsAtMs, renewal }: AbandonedLease,
): Promise<void> {
  if (renewal?.stopped.aborted === false) return
  const { clock } = client
  const isAbandoned = () => abandonedLeases.get(client)?.has(id) === true
  if (clock.now() < endsAtMs) await sleep(client.clock, endsAtMs - clock.now())
  await waitForMoves(client, id)
  const untilMs = clock.now() + REVOKE_TIMEOUT_MS
  const shouldStop = () => client.closed || !isAbandoned() || clock.now() >= untilMs
  if (shouldStop()) return
  try {
    // After a timeout, the next session tries again.
    if ((await commitUntil(client, shouldStop, () => client.lease.revoke(id))) === undefined) return
  } catch {
    // The lease has expired, or will expire because the client is not allowed to revoke it.
  }
  reclaimLease(client, id)
}
