/**
 * Leases for keys that are to expire. Many keys share one lease, which is neither renewed nor
 * revoked: each write attaches its key to the newest one.
 */

import { randomId } from '../host/random.js'
import type { Guarantees } from '../pipeline/guarantees.js'
import { toFixedLeaseId } from '../wire/fixed-lease.js'
import { type Grantor, grantOnce } from './grant-once.js'
import type { Lease } from './granted-lease.js'

/** The leases of a pool. */
export interface LeaseTerms {
  /** How long a lease takes new keys, in milliseconds. */
  readonly openMs: number
  /** How long it keeps them after that, in milliseconds. */
  readonly keepMs: number
  /** Upper bound on its keys, which expire in one step. Default: 1000. */
  readonly keysMax?: number
}

/** The parts of a client that a pool uses. */
export interface PoolClient extends Grantor {
  readonly hasUser?: boolean | undefined
  readonly guarantees?: Guarantees
}

/**
 * Upper bound on the keys of a lease for a user on etcd, which checks the permission for all of them
 * on every put. conclave does not, and may limit a user's leases, so its leases stay large.
 */
const CHECKED_KEYS_MAX = 100
/** Number of keys on such leases at which a pool forgets which lease each is on. */
const EARLIER_KEYS_MAX = 50_000

/** Keys that must stay longer than this, about 34 years, get no lease. In seconds. */
const KEEP_SECONDS_MAX = 2 ** 30
const NO_LEASE: Lease = { id: 0n, ttlSeconds: 0, grantedAtMs: 0 }

/** Number of shared pools at which a client forgets them. */
const SHARED_POOLS_MAX = 1_000
const sharedPools = new WeakMap<Grantor, Map<string, LeasePool>>()

/** Holds the lease that takes new keys, and grants the next one when it is needed. */
export class LeasePool {
  readonly terms: LeaseTerms
  readonly #client: PoolClient
  /** `keys` holds hashes, so that a repeated key counts once. */
  #newest: { readonly lease: Lease; readonly keys: Set<number>; keyCount: number } | undefined
  /** Small, full leases by the hashes of their keys, so that rewritten keys fill no further ones. */
  readonly #earlier = new Map<number, Lease>()
  #granting: Promise<void> | undefined

  constructor(client: PoolClient, terms: LeaseTerms) {
    this.#client = client
    this.terms = terms
  }

  /**
   * Returns the pool that all callers of a client with this group and these terms share.
   *
   * @param group separates keys for which the user may have different permissions.
   */
  static shared(client: PoolClient, group: string, terms: LeaseTerms): LeasePool {
    const name = `${terms.openMs} ${terms.keepMs} ${terms.keysMax} ${group}`
    const pools = sharedPools.get(client) ?? new Map<string, LeasePool>()
    if (!pools.has(name)) {
      if (pools.size >= SHARED_POOLS_MAX) pools.clear()
      sharedPools.set(client, pools.set(name, new LeasePool(client, terms)))
    }
    return pools.get(name)!
  }

  /** Returns a shared pool that keeps keys for `keepMs`, and at most 2.5 times as long or 12 s. */
  static keeping(client: PoolClient, group: string, keepMs: number): LeasePool {
    const roundedMs = 1_000 * 2 ** Math.ceil(Math.log2(Math.max(4, keepMs / 1_000)))
    const openMs = Math.max(4_000, roundedMs / 4)
    return LeasePool.shared(client, group, { keepMs: roundedMs, openMs })
  }

  /** Number of keys from which a lease takes no more. It can change when the client connects. */
  get keysMax(): number {
    const { keysMax = 1_000 } = this.terms
    return this.#isChecked ? Math.min(keysMax, CHECKED_KEYS_MAX) : keysMax
  }

  /**
   * Returns a lease; undefined if {@link get} has to grant one.
   *
   * @param keys a key that may be on the lease already, or a number of new keys.
   */
  find(keys: string | number): Lease | undefined {
    const newest = this.#newest
    if (this.terms.keepMs > KEEP_SECONDS_MAX * 1_000) return NO_LEASE
    if (!newest || !this.#isOpen(newest.lease)) return undefined
    if (typeof keys === 'string') {
      const hash = hashKey(keys)
      if (newest.keys.has(hash)) return newest.lease
      const earlier = this.#earlier.get(hash)
      if (earlier && this.#isOpen(earlier)) return earlier
    }
    if (newest.keyCount + newest.keys.size >= this.keysMax) return undefined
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

  /** Forgets a lease that the server has lost or refuses. Default: the newest one. */
  reset(lease = this.#newest?.lease): void {
    if (lease === this.#newest?.lease) this.#newest = undefined
    this.#earlier.clear()
  }

  /** A server without a pipeline is taken for etcd. */
  get #isChecked(): boolean {
    return this.#client.hasUser === true && this.#client.guarantees?.transport === 'unary'
  }

  #isOpen(lease: Lease): boolean {
    return this.#client.clock.now() < lease.grantedAtMs + this.terms.openMs
  }

  async #grant(): Promise<void> {
    const [last, earlier] = [this.#newest, this.#earlier]
    if (this.#isChecked && last && this.#isOpen(last.lease) && earlier.size < EARLIER_KEYS_MAX)
      for (const hash of last.keys) earlier.set(hash, last.lease)
    else earlier.clear()
    const ttlSeconds = Math.ceil((this.terms.openMs + this.terms.keepMs) / 1_000)
    const chooseId = () => toFixedLeaseId(randomId(this.#client.random))
    try {
      this.use(await grantOnce(this.#client, ttlSeconds, {}, chooseId))
    } finally {
      this.#granting = undefined
    }
  }
}

/** Returns a quick 32-bit hash, which may be negative. */
export function hashKey(key: string): number {
  let hash = 0
  for (let i = 0; i < key.length; i++) hash = (Math.imul(hash, 257) + key.charCodeAt(i)) | 0
  return hash
}
