/**
 * Writes keys with a TTL. A key's deadline is rounded up to a step that grows with its TTL, and
 * keys with the same deadline share a {@link LeasePool}.
 */

import { ConclaveError } from '../errors.js'
import { getRunningClock } from '../host/blocked-time.js'
import { randomId } from '../host/random.js'
import { pickRequestOptions, TTL_SECONDS_MAX } from '../kv/request-checks.js'
import type { RequestOptions } from '../options/request-options.js'
import type { Grantor } from './grant-once.js'
import type { Lease } from './granted-lease.js'
import { LeasePool } from './lease-pool.js'

/** The leases that end at one time. */
interface Deadline {
  /** On the monotonic clock. */
  readonly atMs: number
  readonly pool: LeasePool
  /** The leases that the pool has used, least recent first. */
  readonly leases: Lease[]
}

/** A step is one second, or at most this part of the TTL. */
const STEP_SHARE = 1 / 16
/** Upper bound on the leases of one deadline. With more keys, each lease gets more of them. */
const LEASES_MAX = 64
/** The wall clock gains this much on the monotonic one only if the machine was suspended. */
const SUSPENDED_MS = 100
const ATTEMPTS_MAX = 3
/** A lease takes keys until it is full, since later keys have another deadline and pool. */
const POOL_TERMS = { openMs: Number.POSITIVE_INFINITY, keepMs: 0 }

/** The leases of one client. */
export class TtlLeases {
  readonly #client: Grantor
  readonly #deadlines = new Map<number, Deadline>()
  #wallOffsetMs = 0

  constructor(client: Grantor) {
    this.#client = client
  }

  /**
   * Calls `write` with a lease that lasts `ttlMs` from now, and at most a sixteenth and 2 s longer.
   * The first attempt does not wait for the grant, so the write keeps its place among the client's
   * other writes. It is repeated if the server does not have the lease.
   *
   * @throws {ConclaveError} the errors of `write` and of a grant.
   */
  async write<T>(
    key: string,
    ttlMs: number,
    options: RequestOptions,
    write: (lease: bigint, request: RequestOptions) => Promise<T>,
  ): Promise<T> {
    const { clock, random } = this.#client
    const running = getRunningClock(clock)
    const startMs = running.now()
    const createRequest = () => {
      const { timeoutMs } = options
      const leftMs = timeoutMs && Math.max(1, timeoutMs - (running.now() - startMs))
      return { ...pickRequestOptions(options), timeoutMs: leftMs }
    }
    for (let attempt = 1; ; attempt++) {
      const { pool, leases, atMs } = this.#getDeadline(ttlMs)
      const grantedAtMs = clock.now()
      const ttlSeconds = Math.min(TTL_SECONDS_MAX, Math.ceil((atMs - grantedAtMs) / 1_000))
      let lease = pool.find(key)
      const isNew = lease === undefined && leases.length < LEASES_MAX
      if (lease === undefined) {
        leases.push(isNew ? { id: randomId(random), ttlSeconds, grantedAtMs } : leases.shift()!)
        pool.use(leases.at(-1)!)
        lease = pool.find(key)!
      }
      const { id } = lease
      const grant = () => this.#client.lease.grant(ttlSeconds, { ...createRequest(), id })
      if (attempt > 1) await grant().catch(rethrowIfRefused)
      else if (isNew) grant().catch(() => {})
      try {
        return await write(id, attempt === 1 ? pickRequestOptions(options) : createRequest())
      } catch (error) {
        if (!(error instanceof ConclaveError) || attempt === ATTEMPTS_MAX) throw error
        if (error.code === 'lease-not-found') continue
        // The user may have lost the permission for another key on the lease.
        if (error.code !== 'permission-denied' || error.outcomeUnknown) throw error
        if (pool.hasOneKey(lease)) throw error
        pool.reset(lease)
      }
    }
  }

  #getDeadline(ttlMs: number): Deadline {
    const { clock } = this.#client
    const nowMs = clock.now()
    const wallOffsetMs = clock.wall() - nowMs
    if (wallOffsetMs - this.#wallOffsetMs > SUSPENDED_MS) this.#deadlines.clear()
    this.#wallOffsetMs = wallOffsetMs
    const stepMs = 1_000 * 2 ** Math.max(0, Math.floor(Math.log2((ttlMs * STEP_SHARE) / 1_000)))
    const atMs = Math.ceil((nowMs + Math.max(1_000, ttlMs)) / stepMs) * stepMs
    let deadline = this.#deadlines.get(atMs)
    if (deadline === undefined) {
      for (const pastMs of this.#deadlines.keys())
        if (pastMs <= nowMs) this.#deadlines.delete(pastMs)
      deadline = { atMs, pool: new LeasePool(this.#client, POOL_TERMS), leases: [] }
      this.#deadlines.set(atMs, deadline)
    }
    return deadline
  }
}

/** If the lease may exist, the write finds out. */
function rethrowIfRefused(error: ConclaveError): void {
  if (error.code !== 'lease-exists' && error.code !== 'outcome-unknown') throw error
}
