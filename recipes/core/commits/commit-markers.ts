/** Marker keys that tell {@link ConfirmedCommits} whether a transaction was applied. */

import type { Keyspace, Lease } from '../../../client/index.js'
import { grantLease } from '../session/lease.js'
import { RotatingLease } from '../session/rotating-lease.js'

/** A marker key. Only one transaction at a time uses it. */
export interface CommitMarker {
  readonly key: string
  readonly lease: Lease
  /** Mod revision of the key; 0 before the first put. Known whenever the marker is free. */
  revision: number
  /** Number of transactions that have used it. */
  uses: number
}

const LEASE_TTL_SECONDS = 60
/**
 * How long new transactions use a lease, in milliseconds. The lease lasts 30 s longer, so that the
 * last of these transactions can still find out their outcome.
 */
const LEASE_USE_MS = 30_000

/**
 * Hands out the marker keys of a client.
 *
 * Their lease is never renewed: a new one is granted after 30 s of use, and the markers of the old
 * one expire with it. There are as many markers as concurrent transactions.
 */
export class CommitMarkers {
  readonly #prefix: string
  readonly #leases: RotatingLease<{ readonly free: CommitMarker[]; createdCount: number }>

  constructor(client: Keyspace, prefix: string) {
    this.#prefix = prefix
    this.#leases = new RotatingLease(client.clock, LEASE_USE_MS, async () => ({
      lease: await grantLease(client, LEASE_TTL_SECONDS, {}),
      keys: { free: [], createdCount: 0 },
    }))
  }

  /** Returns a marker that no other transaction uses until {@link release}. */
  async acquire(): Promise<CommitMarker> {
    const { lease, keys } = await (this.#leases.open ?? this.#leases.rotate())
    const marker = keys.free.pop() ?? {
      key: `${this.#prefix}/${lease.id.toString(16)}/${++keys.createdCount}`,
      lease,
      revision: 0,
      uses: 0,
    }
    marker.uses++
    return marker
  }

  /** Makes a marker available again. `marker.revision` must be its current mod revision. */
  release(marker: CommitMarker): void {
    const { newest } = this.#leases
    if (newest?.lease === marker.lease) newest.keys.free.push(marker)
  }

  /** Forgets an expired lease and its markers. */
  discardLease(lease: Lease): void {
    if (this.#leases.newest?.lease === lease) this.#leases.newest = undefined
  }
}
