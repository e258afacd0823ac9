/**
 * How a deputy finds out that the dispatcher has stopped: its lease has had no renewal for a second.
 *
 * That proves nothing if the cluster or the deputy has just stalled. After a request that has failed
 * or was unusually slow, dispatchers therefore have another second to renew.
 */

import type { Keyspace } from '../../../client/index.js'

const CHECK_VALID_MS = 300
const CHECK_TIMEOUT_MS = 1_000
/** A response that takes this much longer than the one before it shows a stall. */
const STALL_MS = 300
const GRACE_MS = 1_000

/** Checks the leases of dispatchers. All queues of a lease group share the requests. */
export class StaleLeases {
  readonly #client: Keyspace
  readonly #checks = new Map<bigint, Promise<boolean>>()
  #checksEndMs = 0
  #lastResponseMs = Number.POSITIVE_INFINITY
  #graceEndMs = Number.NEGATIVE_INFINITY

  constructor(client: Keyspace) {
    this.#client = client
  }

  /** Whether the holder of a lease has stopped renewing it. Never rejects. */
  isStale(id: bigint): Promise<boolean> {
    const nowMs = this.#client.clock.now()
    if (nowMs >= this.#checksEndMs) {
      this.#checks.clear()
      this.#checksEndMs = nowMs + CHECK_VALID_MS
    }
    const check = this.#checks.get(id) ?? this.#check(id)
    this.#checks.set(id, check)
    return check
  }

  async #check(id: bigint): Promise<boolean> {
    const { clock, lease } = this.#client
    const sentAtMs = clock.now()
    const left = await lease.timeToLive(id, { timeoutMs: CHECK_TIMEOUT_MS }).catch(() => undefined)
    const responseMs = clock.now() - sentAtMs
    if (left === undefined || responseMs > this.#lastResponseMs + STALL_MS)
      this.#graceEndMs = clock.now() + GRACE_MS
    if (left === undefined) return false
    this.#lastResponseMs = responseMs
    // The time that is left is rounded down.
    return sentAtMs >= this.#graceEndMs && left.grantedTtlSeconds - left.ttlSeconds >= 2
  }
}
