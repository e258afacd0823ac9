/**
 * Decides when a session is lost for lack of renewals. `Session.alive` calls {@link LeaseDeadline.check}.
 *
 * Invariants, if the clocks of client and server run at about the same rate:
 *
 * 1. The deadline passes before the server can expire the lease. It counts from when the last
 *    acknowledged renewal was sent, by the event loop or by the renewal thread, less a margin; the
 *    server counts from when that arrived.
 * 2. A late timer, as in a paused process, keeps no session alive: each check reads the clock.
 * 3. A lost session stays lost, even if a renewal is acknowledged afterwards.
 *
 * With `outageMsMax`, items, ticks and `once` have a session of their own, whose deadline is later
 * by a grace period. For that session, 1 holds only for `isConfirmed`, without which no work starts.
 */

import type { Clock, Timer } from '../../../client/index.js'

/** Options for a {@link LeaseDeadline}. */
export interface DeadlineOptions {
  readonly marginMs: number
  /** 0 for the sessions of locks, permits and leaders. */
  readonly graceMs: number
  /** Returns the earliest time at which the lease can expire on the server. */
  readLeaseEndMs(): number
  /** Marks the session and all its keys as lost, and aborts their signals. */
  onPassed(): void
}

/** The deadline of one lease. All times are milliseconds on the client's monotonic clock. */
export class LeaseDeadline {
  readonly marginMs: number
  readonly #clock: Clock
  readonly #options: DeadlineOptions
  #timer: Timer | undefined
  /** The end of the lease as of {@link stop}. */
  #finalEndMs: number | undefined

  constructor(clock: Clock, options: DeadlineOptions) {
    this.#clock = clock
    this.#options = options
    this.marginMs = options.marginMs
  }

  get hasGrace(): boolean {
    return this.#options.graceMs > 0
  }

  get confirmedUntilMs(): number {
    return (this.#finalEndMs ?? this.#options.readLeaseEndMs()) - this.marginMs
  }

  get atMs(): number {
    return this.confirmedUntilMs + this.#options.graceMs
  }

  /** Whether the session is alive, and its lease cannot have expired. */
  get isConfirmed(): boolean {
    return this.#finalEndMs === undefined && this.#clock.now() < this.confirmedUntilMs
  }

  /** Calls `onPassed`, once, if the deadline has passed. */
  check(): void {
    if (this.#finalEndMs !== undefined || this.#clock.now() < this.atMs) return
    this.stop()
    this.#options.onPassed()
  }

  start(): void {
    this.#timer = this.#clock.after(Math.max(0, this.atMs - this.#clock.now()), () => {
      this.check()
      if (this.#finalEndMs === undefined) this.start()
    })
  }

  stop(): void {
    this.#finalEndMs ??= this.#options.readLeaseEndMs()
    this.#timer?.cancel()
  }
}
