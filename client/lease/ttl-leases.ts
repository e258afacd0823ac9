/**
 * Leases for keys with a TTL. A key's deadline is rounded up to a step that grows with its TTL, and
 * keys with the same deadline share a lease, which is neither renewed nor revoked.
 */

import { ConclaveError } from '../errors.js'
import type { Clock } from '../host/clock.js'
import { type Random, randomId } from '../host/random.js'
import { pickRequestOptions, TTL_SECONDS_MAX } from '../kv/request-checks.js'
import type { RequestOptions } from '../options/request-options.js'

/** The parts of a client that grant leases. */
interface Grantor {
  readonly clock: Clock
  readonly random: Random
  readonly lease: {
    grant(ttlSeconds: number, options: RequestOptions & { id: bigint }): Promise<unknown>
  }
}

/** The leases that end at one time. */
interface Deadline {
  /** On the monotonic clock. */
  readonly atMs: number
  readonly ids: bigint[]
  /** Index of the lease that takes keys. */
  index: number
  /** Hashes of the keys that this lease has taken, so that a repeated key counts once. */
  readonly keys: Set<number>
}

/** A step is one second, or at most this part of the TTL. */
const STEP_SHARE = 1 / 16
/** The keys of a lease expire in one step, and with authentication, etcd checks all on every put. */
const KEYS_PER_LEASE = 1_000
/** Upper bound on the leases of one deadline. With more keys, each lease gets more of them. */
const LEASES_MAX = 64
/** The wall clock gains this much on the monotonic one only if the machine was suspended. */
const SUSPENDED_MS = 100
const ATTEMPTS_MAX = 3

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
    const { clock, random, lease } = this.#client
    const hash = hashKey(key)
    const startMs = clock.now()
    const createRequest = () => {
      const { timeoutMs } = options
      const leftMs = timeoutMs && Math.max(1, timeoutMs - (clock.now() - startMs))
      return { ...pickRequestOptions(options), timeoutMs: leftMs }
    }
    for (let attempt = 1; ; attempt++) {
      const deadline = this.#getDeadline(ttlMs)
      const { ids, keys, atMs } = deadline
      if (keys.size >= KEYS_PER_LEASE && !keys.has(hash)) useNextLease(deadline)
      keys.add(hash)
      const isNew = deadline.index >= ids.length
      if (isNew) ids.push(randomId(random))
      const id = ids[deadline.index]!
      const grant = () => {
        const seconds = Math.min(TTL_SECONDS_MAX, Math.ceil((atMs - clock.now()) / 1_000))
        return lease.grant(seconds, { ...createRequest(), id })
      }
      if (attempt > 1) await grant().catch(rethrowIfRefused)
      else if (isNew) grant().catch(() => {})
      try {
        return await write(id, attempt === 1 ? pickRequestOptions(options) : createRequest())
      } catch (error) {
        if (!(error instanceof ConclaveError) || attempt === ATTEMPTS_MAX) throw error
        if (error.code === 'lease-not-found') continue
        // The user may have lost the permission for another key on the lease.
        if (error.code !== 'permission-denied' || error.outcomeUnknown) throw error
        if (ids[deadline.index] !== id) continue
        if (keys.size === 1) throw error
        useNextLease(deadline)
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
      deadline = { atMs, ids: [], index: 0, keys: new Set() }
      this.#deadlines.set(atMs, deadline)
    }
    return deadline
  }
}

function hashKey(key: string): number {
  let hash = 0
  for (let i = 0; i < key.length; i++) hash = (Math.imul(hash, 257) + key.charCodeAt(i)) | 0
  return hash
}

function useNextLease(deadline: Deadline): void {
  deadline.index = (deadline.index + 1) % LEASES_MAX
  deadline.keys.clear()
}

/** If the lease may exist, the write finds out. */
function rethrowIfRefused(error: ConclaveError): void {
  if (error.code !== 'lease-exists' && error.code !== 'outcome-unknown') throw error
}
