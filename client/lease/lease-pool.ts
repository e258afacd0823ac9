/**
 * Leases for keys that are to expire. Many keys share one lease, which is neither renewed nor
 * revoked: each write attaches its key to the newest one.
 */

import { type Grantor, grantOnce } from './grant-once.js'
import type { Lease } from './granted-lease.js'

/** The leases of a pool. */
export interface LeaseTerms {
  /** How long a lease takes new keys, in milliseconds. */
  readonly openMs: number
  /** How long it keeps them after that, in milliseconds. */
  readonly keepMs: number
  /**
   * Upper bound on its keys. They expire in one step, and with authentication, etcd checks all of
   * them on every put. Default: 1000.
   */
  readonly keysMax?: number
}

/** Keys that must stay longer than this, about 34 years, get no lease. In seconds. */
const KEEP_SECONDS_MAX = 2 ** 30
const NO_LEASE: Lease = { id: 0n, ttlSeconds: 0, grantedAtMs: 0 }

/** Number of shared pools at which a client forgets them. */
const SHARED_POOLS_MAX = 1_000
const sharedPools = new WeakMap<Grantor, Map<string, LeasePool>>()

/** Holds the lease that takes new keys, and grants the next one when it is needed. */
export class LeasePool {
  readonly terms: LeaseTerms
  readonly #client: Grantor
  /** `keys` holds hashes, so that a repeated key counts once. */
  #newest: { readonly lease: Lease; readonly keys: Set<number>; keyCount: number } | undefined
  #granting: Promise<void> | undefined

  constructor(client: Grantor, terms: LeaseTerms) {
    this.#client = client
    this.terms = terms
  }

  /** Returns the pool that all callers of a client with these terms share. */
  static shared(client: Grantor, terms: LeaseTerms): LeasePool {
    const name = `${terms.openMs} ${terms.keepMs} ${terms.keysMax}`
    const pools = sharedPools.get(client) ?? new Map<string, LeasePool>()
    if (!pools.has(name)) {
      if (pools.size >= SHARED_POOLS_MAX) pools.clear()
      sharedPools.set(client, pools.set(name, new LeasePool(client, terms)))
    }
    return pools.get(name)!
  }

  /** Returns a shared pool that keeps keys for `keepMs`, and at most 2.5 times as long or 12 s. */
  static keeping(client: Grantor, keepMs: number): LeasePool {
    const roundedMs = 1_000 * 2 ** Math.ceil(Math.log2(Math.max(4, keepMs / 1_000)))
    return LeasePool.shared(client, { keepMs: roundedMs, openMs: Math.max(4_000, roundedMs / 4) })
  }

  /**
   * Returns a lease; undefined if {@link get} has to grant one.
   *
   * @param keys a key that may be on the lease already, or a number of new keys.
   */
  find(keys: string | number): Lease | undefined {
    const { openMs, keepMs, keysMax = 1_000 } = this.terms
    const newest = this.#newest
    if (keepMs > KEEP_SECONDS_MAX * 1_000) return NO_LEASE
    if (!newest || this.#client.clock.now() >= newest.lease.grantedAtMs + openMs) return undefined
    if (typeof keys === 'string' && newest.keys.has(hashKey(keys))) return newest.lease
    if (newest.keyCount + newest.keys.size >= keysMax) return undefined
    if (typeof keys === 'string') newest.keys.add(hashKey(keys))
    else newest.keyCount += keys
    return newest.lease
  }

  /** Like {@link find}, but grants a lease if necessary. @throws {ConclaveError} `unavailable`, …. */
  async get(keys: string | number): Promise<Lease> {
    for (;;) {
      const lease = this.find(keys)
      if (lease !== undefined) return lease
      this.#granting ??= this.#grant()
      await this.#granting
    }
  }

  /** Makes a lease the newest one, for a caller that cannot wait for {@link get}. */
  use(lease: Lease): void {
    this.#newest = { lease, keys: new Set(), keyCount: 0 }
  }

  /** Whether a lease is the newest one, and has taken only one key. */
  hasOneKey(lease: Lease): boolean {
    return lease === this.#newest?.lease && this.#newest.keyCount + this.#newest.keys.size === 1
  }

  /** Forgets a lease that the server has lost or refuses. Default: the newest one. */
  reset(lease = this.#newest?.lease): void {
    if (lease === this.#newest?.lease) this.#newest = undefined
  }

  async #grant(): Promise<void> {
    const ttlSeconds = Math.ceil((this.terms.openMs + this.terms.keepMs) / 1_000)
    try {
      this.use(await grantOnce(this.#client, ttlSeconds))
    } finally {
      this.#granting = undefined
    }
  }
}

function hashKey(key: string): number {
  let hash = 0
  for (let i = 0; i < key.length; i++) hash = (Math.imul(hash, 257) + key.charCodeAt(i)) | 0
  return hash
}
