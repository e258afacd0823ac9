/**
 * The stored limit of a semaphore, in the key `<name>/limit`.
 *
 * Without a lease, it is from `setLimit()` and applies to all callers. With a lease, it is the option
 * that a caller passed last, applies only to callers without one, and expires after an idle hour.
 */

import { compare, type Keyspace, type KeyValue, op, type Range } from '../../client/index.js'
import { ClientMap, LeasePool } from '../../client/internal.js'
import { warnOfOptions } from '../core/checks/differing-options.js'
import { commit } from '../core/commits/commit.js'
import { hasCode, LimitError } from '../core/errors.js'
import { CallMerger } from '../core/merging/call-merger.js'
import { getLeaseGroup } from '../core/session/lease-groups.js'
import type { WaitContext } from '../core/waiting/wait-context.js'
import { decodeLimit, type PermitClaim } from './semaphore-value.js'

/** How long a limit stays after it was written, in milliseconds. */
const KEEP_MS = 3_600_000
/** How long after a client has first seen a lease it moves limits to a new one, in milliseconds. */
const REFRESH_AFTER_MS = 600_000
/** Minimum time between two writes of a client's option while options differ, in milliseconds. */
const OPTION_INTERVAL_MS = 10_000
/** Upper bound on the times that a client remembers in each map. */
const TIMES_MAX = 1_000

/** When each client first saw a limit on a lease, on its monotonic clock. */
const seenLeases = new ClientMap<number>(TIMES_MAX)
/** When each client last wrote an option or moved a limit to a lease, on its monotonic clock. */
const writtenOptions = new ClientMap<number>(TIMES_MAX)
/** Concurrent callers share the first one's write. */
const writes = new CallMerger(([write]: readonly (() => Promise<void>)[]) => write!())

/** The limit at one revision. */
export interface StoredLimit {
  /** The key `<name>/limit`. */
  readonly kv: KeyValue
  readonly value: number
  /** Revision at which the value was written. */
  readonly revision: number
  /** Whether it replaces the options. */
  readonly isFixed: boolean
}

/** Returns the limit that applies to a caller with this option. Undefined if there is none. */
export function chooseLimit(stored: StoredLimit | undefined, option: number | undefined) {
  return stored?.isFixed ? stored.value : (option ?? stored?.value)
}

/**
 * Returns the limit for a claim behind `taken` permits, and how many are free once it is granted. That
 * number is negative if there is no room for it.
 *
 * @throws {LimitError} if there is no limit, or it is less than the claim's permits.
 */
export function findRoom(
  name: string,
  { permits, limit: option }: Pick<PermitClaim, 'permits' | 'limit'>,
  stored: StoredLimit | undefined,
  taken: number,
): { readonly limit: number; readonly free: number } {
  const limit = chooseLimit(stored, option)
  if (limit === undefined || permits > limit) throw new LimitError(name, { permits }, limit)
  return { limit, free: limit - taken - permits }
}

/** Reads and writes the limit of one semaphore. Values are in decimal digits. */
export class SemaphoreLimit {
  readonly key: string
  /** What {@link decode} needs. */
  readonly range: Range
  readonly #client: Keyspace
  readonly #name: string

  constructor(client: Keyspace, name: string) {
    this.key = `${name}/limit`
    this.range = { from: this.key, to: `${this.key}-option\0` }
    this.#client = client
    this.#name = name
  }

  /**
   * Decodes the keys in {@link range}. Versions 0.4 to 0.6 stored later options in `<name>/limit-option`.
   *
   * @throws {ConclaveError} `invalid-value`.
   */
  decode([kv, option]: readonly KeyValue[]): StoredLimit | undefined {
    if (kv?.keyString !== this.key) return undefined
    const newest = option !== undefined && option.modRevision >= kv.modRevision ? option : kv
    const isFixed = kv.lease === 0n && newest === kv
    return { kv, value: decodeLimit(newest)!, revision: newest.modRevision, isFixed }
  }

  /** Stores an option if there is no limit. Idempotent. */
  async store(option: number, waiting: WaitContext): Promise<void> {
    const create = () => this.#put(0, option)
    await commit(waiting, () =>
      waiting.race(writes.add(this.#client, `store ${this.key}`, create), 0),
    )
  }

  /** Makes an option the latest one, unless the limit has changed or the user may not write it. */
  async storeLatest({ kv }: StoredLimit, option: number, waiting: WaitContext): Promise<void> {
    const put = () => this.#put(kv.modRevision, option)
    try {
      await commit(waiting, () => waiting.race(put(), 0))
    } catch (error) {
      if (!hasCode(error, 'permission-denied')) throw error
    }
  }

  /** Records that a caller with this option has used the semaphore. Writes in the background. */
  recordUse({ kv, value, isFixed }: StoredLimit, option = value): void {
    const write = () =>
      writes.add(this.#client, `keep ${this.key}`, () => this.#put(kv.modRevision, option))
    if (isFixed) {
      if (option !== value) this.#warnOfFixed(value, option)
    } else if (option !== value) {
      // The user may lack the permission. A later caller tries again.
      if (this.#mayWrite(option, OPTION_INTERVAL_MS)) write().catch(() => {})
    } else if (kv.lease !== 0n && this.#mayRefresh(kv.lease))
      write().catch(() => this.#allowRefresh())
  }

  #warnOfFixed(limit: number, option: number): void {
    const message = `The semaphore '${this.#name}' applies its stored limit ${limit} instead of the option ${option}. Change the limit with setLimit(), or delete the key '${this.key}' to apply the option.`
    warnOfOptions(this.#client, 'fixed limit', message)
  }

  /** The write may use a lease that is old too, and wakes the first waiter, which would write again. */
  #mayRefresh(lease: bigint): boolean {
    return this.#ageMs(lease) >= REFRESH_AFTER_MS && this.#mayWrite('lease', REFRESH_AFTER_MS)
  }

  /** Lets the next caller try again, since the limit may be about to expire. */
  #allowRefresh(): void {
    writtenOptions.set(this.#client, `lease ${this.key}`, Number.NEGATIVE_INFINITY)
  }

  #mayWrite(what: number | 'lease', intervalMs: number): boolean {
    const [client, id, nowMs] = [this.#client, `${what} ${this.key}`, this.#client.clock.now()]
    const lastMs = writtenOptions.get(client, id) ?? Number.NEGATIVE_INFINITY
    if (nowMs - lastMs < intervalMs) return false
    writtenOptions.set(client, id, nowMs)
    return true
  }

  /** Puts an option, if the key has this mod revision. */
  async #put(modRevision: number, option: number): Promise<void> {
    const group = getLeaseGroup(this.#client, this.#name)
    const leases = LeasePool.keeping(this.#client, group, KEEP_MS)
    for (let isRetry = false; ; isRetry = true) {
      const lease = await leases.get(this.key)
      try {
        await this.#client
          .txn()
          .if(compare(this.key).modRevision('=', modRevision))
          .then(op.put(this.key, String(option), { lease }))
          .commit()
        return
      } catch (error) {
        if (isRetry || !hasCode(error, 'lease-not-found')) throw error
        leases.reset()
      }
    }
  }

  #ageMs(lease: bigint): number {
    const [client, id, nowMs] = [this.#client, String(lease), this.#client.clock.now()]
    return nowMs - (seenLeases.get(client, id) ?? seenLeases.set(client, id, nowMs))
  }
}
