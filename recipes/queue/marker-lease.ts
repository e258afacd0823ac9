/**
 * The lease for the markers that make enqueues idempotent.
 *
 * An enqueue puts the marker `seen/<id>` on this lease, on the condition that there is none. A
 * request that is retried or delayed is therefore applied at most once: as long as the marker
 * exists, the condition fails, and once the lease has expired, the server rejects any put on it.
 *
 * The enqueues of a client within `dedupSeconds` share a lease, which lives twice as long. It is
 * neither renewed nor revoked, and the server deletes the markers when it expires.
 */

import type { Keyspace, Lease } from '../../client/index.js'
import { RotatingLease } from '../core/session/rotating-lease.js'

/** Upper bound on the keys of one lease. The server deletes them in one step. */
const KEYS_MAX = 10_000

const instances = new WeakMap<Keyspace, Map<number, MarkerLease>>()

/** Grants the leases for all queues of a client that have the same `dedupSeconds`. */
export class MarkerLease {
  readonly dedupSeconds: number
  /** Counts the keys of each lease. */
  readonly #leases: RotatingLease<number>

  private constructor(client: Keyspace, dedupSeconds: number) {
    this.dedupSeconds = dedupSeconds
    this.#leases = new RotatingLease(client.clock, dedupSeconds * 1_000, async () => ({
      lease: await client.lease.grant(2 * dedupSeconds),
      keys: 0,
    }))
  }

  static forClient(client: Keyspace, dedupSeconds: number): MarkerLease {
    const byDuration = instances.get(client) ?? new Map<number, MarkerLease>()
    instances.set(client, byDuration)
    if (!byDuration.has(dedupSeconds))
      byDuration.set(dedupSeconds, new MarkerLease(client, dedupSeconds))
    return byDuration.get(dedupSeconds)!
  }

  /** Returns a lease that lives for at least `dedupSeconds`; undefined if one has to be granted. */
  find(keyCount: number): Lease | undefined {
    const { open } = this.#leases
    if (open === undefined || open.keys >= KEYS_MAX) return undefined
    open.keys += keyCount
    return open.lease
  }

  /** Like {@link find}, but grants a lease if necessary. @throws {ConclaveError} `unavailable`, …. */
  async get(keyCount: number): Promise<Lease> {
    for (;;) {
      const lease = this.find(keyCount)
      if (lease !== undefined) return lease
      await this.#leases.rotate()
    }
  }

  /** Forgets a lease that the server no longer has. */
  reset(): void {
    this.#leases.newest = undefined
  }
}
