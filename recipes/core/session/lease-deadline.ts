/**
 * Decides when a session is lost for lack of renewals. `Session.alive` calls {@link LeaseDeadline.check}.
 *
 * Invariants, if the clocks of client and server run at about the same rate:
 *
 * 1. The deadline passes before the server can expire the lease. It counts from when the last
 *    acknowledged renewal was sent, less a margin; the server counts from when that arrived.
 * 2. A late timer, as in a paused process, keeps no session alive: each check reads the clock.
 * 3. A lost session stays lost, even if a renewal is acknowledged afterwards.
 */

import type { Clock, Timer } from '../../../client/index.js'

/** The deadline of one lease. All times are milliseconds on the client's monotonic clock. */
export class LeaseDeadline {
  readonly marginMs: number
  /** Earliest time at which the lease can expire on the server. */
  leaseEndsAtMs = Number.NEGATIVE_INFINITY
  readonly #clock: Clock
  readonly #onPassed: () => void
  #timer: Timer | undefined
  #isStopped = false

  /** @param onPassed marks the session and all its keys as lost, and aborts their signals. */
  constructor(clock: Clock, marginMs: number, onPassed: () => void) {
    this.#clock = clock
    this.marginMs = marginMs
    this.#onPassed = onPassed
  }

  get atMs(): number {
    return this.leaseEndsAtMs - this.marginMs
  }

  /** Records that the server has acknowledged the grant or a renewal. */
  extend(sentAtMs: number, ttlSeconds: number): void {
    if (this.#isStopped) return
    this.leaseEndsAtMs = Math.max(this.leaseEndsAtMs, sentAtMs + ttlSeconds * 1000)
    this.#schedule()
  }

  /** Calls `onPassed`, once, if the deadline has passed. */
  check(): void {
    if (this.#isStopped || this.#clock.now() < this.atMs) return
    this.stop()
    this.#onPassed()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #schedule(): void {
    this.#timer?.cancel()
    this.#timer = this.#clock.after(Math.max(0, this.atMs - this.#clock.now()), () => {
      this.check()
      if (!this.#isStopped) this.#schedule()
    })
  }
}
