/** Marker keys that tell {@link ConfirmedCommits} whether a transaction was applied. */

import type { Keyspace, Lease } from '../../../client/index.js'
import { LeasePool } from '../../../client/internal.js'

/** A marker key. Only one transaction at a time uses it. */
export interface CommitMarker {
  readonly key: string
  readonly lease: Lease
  /** Mod revision of the key; 0 before the first put. Known whenever the marker is free. */
  revision: number
  /** Number of transactions that have used it. */
  uses: number
}

/** A lease outlasts its use, so that the last transactions can still find out their outcome. */
const LEASE_TERMS = { openMs: 30_000, keepMs: 30_000 }

/**
 * Hands out the marker keys of a client.
 *
 * Their lease is never renewed: a new one is granted after 30 s of use, and the markers of the old
 * one expire with it. There are as many markers as concurrent transactions.
 */
export class CommitMarkers {
  readonly #prefix: string
  readonly #leases: LeasePool
  #newest: { readonly lease: Lease; readonly free: CommitMarker[] } | undefined
  #createdCount = 0

  constructor(client: Keyspace, prefix: string) {
    this.#prefix = prefix
    this.#leases = new LeasePool(client, LEASE_TERMS)
  }

  /** Returns a marker that no other transaction uses until {@link release}. */
  async acquire(): Promise<CommitMarker> {
    const lease = await this.#leases.get(0)
    if (this.#newest?.lease !== lease) this.#newest = { lease, free: [] }
    const marker = this.#newest.free.pop() ?? {
      key: `${this.#prefix}/${lease.id.toString(16)}/${++this.#createdCount}`,
      lease,
      revision: 0,
      uses: 0,
    }
    marker.uses++
    return marker
  }

  /** Makes a marker available again. `marker.revision` must be its current mod revision. */
  release(marker: CommitMarker): void {
    if (this.#newest?.lease === marker.lease) this.#newest.free.push(marker)
  }

  /** Forgets an expired lease and its markers. */
  discardLease(lease: Lease): void {
    this.#leases.reset(lease)
  }
}
