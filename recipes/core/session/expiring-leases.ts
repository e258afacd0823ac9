/**
 * Leases that remove keys which have not been written for some time. Many keys share one lease,
 * which is neither renewed nor revoked: each write attaches its key to the newest one.
 */

import type { Keyspace } from '../../../client/index.js'
import { grantLease } from './lease.js'
import { RotatingLease } from './rotating-lease.js'

/** Shortest time for which a lease takes new keys, and for which it then keeps them, in seconds. */
const SECONDS_MIN = 4
/** Keys that must stay longer than this, about 34 years, get no lease. In seconds. */
const KEEP_SECONDS_MAX = 2 ** 30
/**
 * Upper bound on the keys of one lease. They expire in one step, and with authentication, etcd
 * checks all of them on every put.
 */
const KEYS_MAX = 1_000

const instances = new WeakMap<Keyspace, ExpiringLeases>()

/** The expiring leases of one client: one for each power of two of seconds that keys must stay. */
export class ExpiringLeases {
  readonly #client: Keyspace
  readonly #leases = new Map<number, RotatingLease<Set<string>>>()

  private constructor(client: Keyspace) {
    this.#client = client
  }

  static forClient(client: Keyspace): ExpiringLeases {
    if (!instances.has(client)) instances.set(client, new ExpiringLeases(client))
    return instances.get(client)!
  }

  /**
   * Returns a lease that keeps the key for at least `keepMs`, and for at most 2.5 times as long or
   * 12 s. Undefined if {@link get} has to grant one.
   */
  find(key: string, keepMs: number): bigint | undefined {
    const keepSeconds = roundUp(keepMs)
    if (keepSeconds > KEEP_SECONDS_MAX) return 0n
    const open = this.#leases.get(keepSeconds)?.open
    if (open === undefined || (open.keys.size >= KEYS_MAX && !open.keys.has(key))) return undefined
    open.keys.add(key)
    return open.lease.id
  }

  /** Like {@link find}, but grants a lease if necessary. @throws {ConclaveError} `unavailable`, …. */
  async get(key: string, keepMs: number): Promise<bigint> {
    const keepSeconds = roundUp(keepMs)
    for (;;) {
      const id = this.find(key, keepMs)
      if (id !== undefined) return id
      if (!this.#leases.has(keepSeconds)) this.#leases.set(keepSeconds, this.#create(keepSeconds))
      await this.#leases.get(keepSeconds)!.rotate()
    }
  }

  /** Forgets all leases, after the server has reported that one of them does not exist. */
  reset(): void {
    for (const leases of this.#leases.values()) leases.newest = undefined
  }

  #create(keepSeconds: number): RotatingLease<Set<string>> {
    const openSeconds = Math.max(SECONDS_MIN, keepSeconds / 4)
    return new RotatingLease(this.#client.clock, openSeconds * 1_000, async () => ({
      lease: await grantLease(this.#client, keepSeconds + openSeconds, {}),
      keys: new Set(),
    }))
  }
}

/** Converts milliseconds to the next power of two of seconds. */
function roundUp(ms: number): number {
  return 2 ** Math.ceil(Math.log2(Math.max(SECONDS_MIN, ms / 1_000)))
}
