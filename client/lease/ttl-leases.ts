/**
 * Writes keys with a TTL. A key's deadline is rounded up to a step that grows with its TTL, and
 * keys with the same deadline share a {@link LeasePool}.
 */

import { ConclaveError } from '../errors.js'
import { getRunningClock } from '../host/blocked-time.js'
import { randomId } from '../host/random.js'
import { pickRequestOptions, TTL_SECONDS_MAX } from '../kv/request-checks.js'
import type { RequestOptions } from '../options/request-options.js'
import { toFixedLeaseId } from '../wire/fixed-lease.js'
import type { Lease } from './granted-lease.js'
import { LeasePool, type PoolClient } from './lease-pool.js'

/** The leases that end at one time. */
interface Deadline {
  /** On the monotonic clock. */
  readonly atMs: number
  readonly pool: LeasePool
  /** The leases that the pool has used, least recent first. */
  leases: Lease[]
  /**
   * A lease without keys, on which denied writes are repeated: the user may only have lost the
   * permission for another key on their lease. Writes that are denied again leave it for the next.
   */
  spare?: Lease | undefined
}

/** A step is one second, or at most this part of the TTL. */
const STEP_SHARE = 1 / 16
/** Number of keys from which a deadline gets no more leases. Each lease then gets more keys. */
const DEADLINE_KEYS = 64_000
/** The wall clock gains this much on the monotonic one only if the machine was suspended. */
const SUSPENDED_MS = 100
const ATTEMPTS_MAX = 3
/** A lease takes keys until it is full, since later keys have another deadline and pool. */
const POOL_TERMS = { openMs: Number.POSITIVE_INFINITY, keepMs: 0 }

/** The leases of one client. */
export class TtlLeases {
  readonly #client: PoolClient
  readonly #deadlines = new Map<number, Deadline>()
  #wallOffsetMs = 0

  constructor(client: PoolClient) {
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
    let denied: Lease | undefined
    for (let attempt = 1; ; attempt++) {
      const deadline = this.#getDeadline(ttlMs)
      const grantedAtMs = clock.now()
      const leftSeconds = Math.ceil((deadline.atMs - grantedAtMs) / 1_000)
      const ttlSeconds = Math.min(TTL_SECONDS_MAX, leftSeconds)
      let isNew = false
      const create = () => {
        isNew = true
        return { id: toFixedLeaseId(randomId(random)), ttlSeconds, grantedAtMs }
      }
      const usesSpare = denied !== undefined && deadline.leases.includes(denied)
      if (usesSpare) deadline.spare ??= create()
      const lease: Lease = usesSpare ? deadline.spare! : chooseLease(deadline, key, create)
      const { id } = lease
      const grant = () => this.#client.lease.grant(ttlSeconds, { ...createRequest(), id })
      if (attempt > 1) await grant().catch(rethrowIfRefused)
      else if (isNew) grant().catch(() => {})
      try {
        const request = attempt === 1 ? pickRequestOptions(options) : createRequest()
        const result = await write(id, request)
        if (lease === deadline.spare) replaceLeases(deadline, lease)
        return result
      } catch (error) {
        if (!(error instanceof ConclaveError) || attempt === ATTEMPTS_MAX) throw error
        if (error.code === 'lease-not-found') continue
        if (error.code !== 'permission-denied' || error.outcomeUnknown) throw error
        if (isNew || usesSpare) throw error
        denied = lease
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

function chooseLease({ pool, leases }: Deadline, key: string, create: () => Lease): Lease {
  const lease = pool.find(key)
  if (lease !== undefined) return lease
  leases.push(leases.length * pool.keysMax < DEADLINE_KEYS ? create() : leases.shift()!)
  pool.use(leases.at(-1)!)
  return pool.find(key)!
}

/** Goes on with the spare lease alone, since any of the others may have a forbidden key. */
function replaceLeases(deadline: Deadline, spare: Lease): void {
  deadline.spare = undefined
  deadline.leases = [spare]
  deadline.pool.use(spare)
}

/** If the lease may exist, the write finds out. */
function rethrowIfRefused(error: ConclaveError): void {
  if (error.code !== 'lease-exists' && error.code !== 'outcome-unknown') throw error
}
