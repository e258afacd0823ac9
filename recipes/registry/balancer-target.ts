/** What a balancer knows about an instance: pending requests, latency, ejection and health. */

import { type Hash64, xxh64 } from '../membership/xxh64.js'
import type { Ejection } from './ejection.js'
import type { Instance } from './instance.js'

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
  pool: { delete(target: BalancerTarget): void } | undefined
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

/** Time after which the weight of a sample has decreased by a factor of e, in milliseconds. */
const DECAY_MS = 10_000
/**
 * Lowest latency that is recorded for a failed request, in milliseconds. Without it, an instance
 * that fails quickly would appear to be fast.
 */
const FAILURE_LATENCY_MS_MIN = 1_000

/**
 * Recent latency of an instance: a mean that decays exponentially. A higher latency replaces the
 * mean, so an instance that slows down is avoided at once. Without requests the mean decays, so
 * the instance is tried again.
 */
class Latency {
  #meanMs: number | undefined
  #atMs = 0

  /** Returns the current mean; undefined before the first sample. */
  meanMs(nowMs: number): number | undefined {
    return this.#meanMs === undefined ? undefined : this.#meanMs * this.#computeDecay(nowMs)
  }

  /** Records the duration of a request. */
  record(ms: number, nowMs: number, hasFailed: boolean): void {
    const sample = hasFailed ? Math.max(ms, FAILURE_LATENCY_MS_MIN) : ms
    const kept = this.#computeDecay(nowMs)
    const mean = this.#meanMs ?? sample
    this.#meanMs = sample > mean ? sample : mean * kept + sample * (1 - kept)
    this.#atMs = nowMs
  }

  #computeDecay(nowMs: number): number {
    return Math.exp(-Math.max(0, nowMs - this.#atMs) / DECAY_MS)
  }
}
