/** What a balancer knows about an instance: pending requests, latency, ejection and health. */

import { type Hash64, xxh64 } from '../membership/xxh64.js'
import type { Ejection } from './ejection.js'
import type { Instance } from './instance.js'
import { Latency } from './latency.js'
import type { Pool } from './pool.js'

/** An instance as the balancer sees it. */
export class BalancerTarget {
  instance: Instance
  readonly ejection: Ejection
  readonly latency = new Latency()
  /** Hash of the id, for consistent hashing. */
  readonly hash: Hash64
  /** Number of requests that have not finished. */
  pendingRequests = 0
  /** Position of its last response in the balancer's `ResponseHistory`; 0 before the first. */
  lastResponseNumber = 0
  /** Number of cancelled requests that have counted as failures since that response. */
  unansweredCount = 0
  /** Result of the health checks. */
  isHealthy = true
  /** The pool of available targets that contains this one; undefined if it is not available. */
  pool: Pool | undefined
  /** When the target becomes available after an ejection; undefined if it is not waiting. */
  returnsAtMs: number | undefined

  constructor(instance: Instance, ejection: Ejection) {
    this.instance = instance
    this.ejection = ejection
    this.hash = xxh64(instance.id)
  }

  /** Weight for the policies. If only instances with weight 0 are left, they all count the same. */
  get weight(): number {
    return this.instance.weight || 1
  }

  /** Whether the instance accepts new requests. */
  get isPreferred(): boolean {
    return this.instance.status === 'up' && this.instance.weight > 0
  }

  /** Whether the instance is ejected, unhealthy, or on trial after an ejection. */
  get isAvoided(): boolean {
    return this.ejection.isEjected || !this.isHealthy
  }
}
