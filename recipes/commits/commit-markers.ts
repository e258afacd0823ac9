/** Marker keys that tell {@link ConfirmedCommits} whether a transaction was applied. */

import type { Keyspace, Lease } from '../../client/index.js'
import { grantLease } from '../session/lease.js'

/** A marker key. Only one transaction at a time uses it. */
export interface CommitMarker {
  readonly key: string
  readonly lease: Lease
  /** Mod revision of the key; 0 before the first put. Known whenever the marker is free. */
  revision: number
  /** Number of transactions that have used it. */
  uses: number
}

/** A lease and its markers. */
interface MarkerLease {
  readonly lease: Lease
  readonly free: CommitMarker[]
  createdCount: number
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
  readonly #client: Keyspace
  readonly #prefix: string
  #markerLease: MarkerLease | undefined
  #granting: Promise<MarkerLease> | undefined

  constructor(client: Keyspace, prefix: string) {
    this.#client = client
    this.#prefix = prefix
  }

  /** Returns a marker that no other transaction uses until {@link release}. */
  async acquire(): Promise<CommitMarker> {
    const markerLease = await this.#getMarkerLease()
    const marker = markerLease.free.pop() ?? this.#createMarker(markerLease)
    marker.uses++
    return marker
  }

  /** Makes a marker available again. `marker.revision` must be its current mod revision. */
  release(marker: CommitMarker): void {
    if (this.#markerLease?.lease === marker.lease) this.#markerLease.free.push(marker)
  }

  /** Forgets an expired lease and its markers. */
  discardLease(lease: Lease): void {
    if (this.#markerLease?.lease === lease) this.#markerLease = undefined
  }

  async #getMarkerLease(): Promise<MarkerLease> {
    const { clock } = this.#client
    const markerLease = this.#markerLease
    if (markerLease !== undefined && clock.now() < markerLease.lease.grantedAtMs + LEASE_USE_MS)
      return markerLease
    this.#granting ??= this.#grant().finally(() => {
      this.#granting = undefined
    })
    return this.#granting
  }

  async #grant(): Promise<MarkerLease> {
    const lease = await grantLease(this.#client, LEASE_TTL_SECONDS, {})
    this.#markerLease = { lease, free: [], createdCount: 0 }
    return this.#markerLease
  }

  #createMarker(markerLease: MarkerLease): CommitMarker {
    const { lease } = markerLease
    const key = `${this.#prefix}/${lease.id.toString(16)}/${++markerLease.createdCount}`
    return { key, lease, revision: 0, uses: 0 }
  }
}
