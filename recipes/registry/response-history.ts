/**
 * Decides whether a request that its caller has cancelled counts as a failure of the instance.
 *
 * Many callers implement a timeout with a plain abort, which looks like any other cancellation. It
 * counts only if the instance has been silent for much longer than responses take, while others
 * respond.
 */

import type { BalancerTarget } from './balancer-target.js'

/** Shortest wait that counts, in milliseconds, and as a multiple of the mean response time. */
const WAIT_MS_MIN = 50
const WAIT_FACTOR_MIN = 5
/** Weight of the latest response in the mean. */
const SAMPLE_WEIGHT = 0.2

/** The successful responses of all instances in one balancer. */
export class ResponseHistory {
  /** Number of responses so far. */
  count = 0
  #meanMs = 0

  /** Records a response, which took `ms` milliseconds. */
  recordResponse(target: BalancerTarget, ms: number): void {
    this.#meanMs += (ms - this.#meanMs) * Math.max(SAMPLE_WEIGHT, 1 / ++this.count)
    target.lastResponseNumber = this.count
    target.unansweredCount = 0
  }

  /**
   * Records a cancelled request. Returns whether it counts as a failure.
   *
   * @param countAtStart {@link count} when the request started.
   */
  recordCancellation(target: BalancerTarget, waitedMs: number, countAtStart: number): boolean {
    if (waitedMs < Math.max(WAIT_MS_MIN, WAIT_FACTOR_MIN * this.#meanMs)) return false
    if (target.lastResponseNumber > countAtStart) return false
    // Each failure needs a response from another instance, since the caller may cancel everything.
    if (this.count - target.lastResponseNumber <= target.unansweredCount) return false
    target.unansweredCount++
    return true
  }
}
