/**
 * How much room a user has: its limits, and a fair part of what the store has left.
 *
 * Limits may add up to more than a quota. So the larger a user's data is, the earlier it stops
 * growing as the store fills, and smaller users find room after it.
 */

import type { UserLimits } from '../../../client/wire/user-limits.js'
import { QUOTA_BYTES_DEFAULT } from '../../config/limits.js'
import { LEASE_HEAP_BYTES } from '../../state/leases/lessor.js'
import type { StateMachine } from '../../state/machine.js'
import type { SpaceManager } from '../space/space-manager.js'
import type { LimitedUser } from './accounts.js'
import type { Amount } from './write-meter.js'

/** Default limits: a share of the database's quota, and numbers of keys and leases. */
const DEFAULTS = { quotaShare: 0.25, keys: 2_000_000, leases: 100_000 }

/** Database bytes of a lease, and of the record of a pipeline on it. */
const LEASE_BYTES = 128

/** Heap bytes of a key in a store that has none yet. */
const KEY_HEAP_BYTES = 300

/** The room for one kind of write. */
export interface Allowance {
  /** Multiple of its limits that the user may reach. */
  readonly factor: number
  /** Share of a quota that all live data, plus `weight` times the data in question, may fill. */
  readonly storeShare: number
  readonly weight: number
}

/** By the purpose of a write. `small` is for one range of a full account, such as its locks. */
export const ALLOWANCES = {
  new: { factor: 1, storeShare: 0.6, weight: 0.5 },
  held: { factor: 1.2, storeShare: 0.66, weight: 0 },
  move: { factor: 1.4, storeShare: 0.72, weight: 0 },
  small: { factor: 1, storeShare: 0.95, weight: 32 },
} as const satisfies Record<string, Allowance>

/** A quota of the store. */
export type QuotaName = 'database' | 'heap'

/** Shares of both quotas. */
export type Shares = Readonly<Record<QuotaName, number>>

/** The use of the quotas at one applied index. */
export class Room {
  readonly appliedIndex: number
  /** Keys and leases, without history. */
  readonly live: Shares
  /** Including history. */
  readonly usedHeapShare: number
  readonly #quotas: SpaceManager['smallestQuotas']
  readonly #keyHeapBytes: number

  /** @param pageOverhead factor by which keys take more of the database than their size. */
  constructor(
    machine: StateMachine,
    quotas: SpaceManager['smallestQuotas'],
    readonly pageOverhead: number,
  ) {
    const { store, lessor, heapQuota } = machine
    const heapBytes = heapQuota.usedBytes - heapQuota.historyBytes
    this.appliedIndex = machine.appliedIndex
    this.#quotas = quotas
    this.usedHeapShare = heapQuota.usedBytes / quotas.heapQuotaBytes
    this.#keyHeapBytes = store.keyCount > 0 ? store.liveHeapBytes / store.keyCount : KEY_HEAP_BYTES
    this.live = this.#toShares(
      pageOverhead * store.liveBytes + lessor.size * LEASE_BYTES,
      heapBytes,
    )
  }

  /** Returns the limits of a user, with the defaults. */
  getLimits({ limits }: LimitedUser): UserLimits {
    const { quotaBytes } = this.#quotas
    const bytes = Number.isFinite(quotaBytes) ? quotaBytes : QUOTA_BYTES_DEFAULT
    return {
      bytes: limits.bytes ?? Math.floor(DEFAULTS.quotaShare * bytes),
      keys: limits.keys ?? DEFAULTS.keys,
      leases: limits.leases ?? DEFAULTS.leases,
    }
  }

  /** Returns the highest or the lowest limits among the users. */
  combineLimits(users: Iterable<LimitedUser>, choose: typeof Math.max): UserLimits {
    const all = Array.from(users, (user) => this.getLimits(user))
    const pick = (name: keyof UserLimits) => choose(...all.map((limits) => limits[name]))
    return { bytes: pick('bytes'), keys: pick('keys'), leases: pick('leases') }
  }

  weighKeys({ count, bytes }: Amount): Shares {
    return this.#toShares(bytes, count * this.#keyHeapBytes)
  }

  weighLeases(count: number): Shares {
    return this.#toShares(count * LEASE_BYTES, count * LEASE_HEAP_BYTES)
  }

  /**
   * Returns the quota in which some data must not grow; undefined if both have room.
   *
   * @param total the data, including `added`, which is not in the store yet.
   */
  findFullQuota(allowance: Allowance, total: Shares, added: Shares): QuotaName | undefined {
    const { storeShare, weight } = allowance
    const { database, heap } = this.live
    if (database + added.database + weight * total.database > storeShare) return 'database'
    return heap + added.heap + weight * total.heap > storeShare ? 'heap' : undefined
  }

  #toShares(bytes: number, heapBytes: number): Shares {
    const { quotaBytes, heapQuotaBytes } = this.#quotas
    return { database: bytes / quotaBytes, heap: heapBytes / heapQuotaBytes }
  }
}
