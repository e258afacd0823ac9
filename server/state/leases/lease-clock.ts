/**
 * The time that counts against leases. It stops while the leader cannot serve renewals.
 *
 * It never runs faster than the monotonic clock, so a stall cannot make a lease expire earlier. A
 * lease expires at most {@link LEASE_GRACE_MS_MAX} of this time after its deadline, however many
 * stalls there are.
 */

import type { Clock } from '../../../client/host/clock.js'
import { LEASE_GRACE_MS_MAX, LEASE_STALL_MS } from '../../config/limits.js'

/** The leader's monotonic clock without its stalls. All times are in milliseconds. */
export class LeaseClock {
  readonly #clock: Clock
  /** Total duration of the stalls that have ended. */
  #stalledMs = 0
  /** The time stops here, unless {@link confirmServing} is called before. */
  #limitMs = Number.POSITIVE_INFINITY
  /** End of the time that clients have to reconnect and renew after a stall. */
  #graceEndMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock) {
    this.#clock = clock
  }

  now(): number {
    return Math.min(this.#clock.now() - this.#stalledMs, this.#limitMs)
  }

  /** Lets the time run for {@link LEASE_STALL_MS} more. If it had stopped, starts a grace period. */
  confirmServing(): void {
    const stallMs = this.#clock.now() - this.#stalledMs - this.#limitMs
    if (stallMs > 0) {
      this.#stalledMs += stallMs
      // Clients back off, so they take longer to return after a longer stall.
      const graceMs = Math.min(stallMs, LEASE_GRACE_MS_MAX)
      this.#graceEndMs = Math.max(this.#graceEndMs, this.#limitMs + graceMs)
    }
    this.#limitMs = this.now() + LEASE_STALL_MS
  }

  /** Returns when a lease with this deadline expires. Keeps the order of deadlines. */
  addGrace(deadlineMs: number): number {
    return Math.max(deadlineMs, Math.min(this.#graceEndMs, deadlineMs + LEASE_GRACE_MS_MAX))
  }

  /** Forgets all stalls. The time does not stop before the next {@link confirmServing}. */
  reset(): void {
    this.#stalledMs = 0
    this.#limitMs = Number.POSITIVE_INFINITY
    this.#graceEndMs = Number.NEGATIVE_INFINITY
  }
}
