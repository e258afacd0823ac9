/** Counts the calls in progress, so that the member can wait for them before it stops. */

import { type Clock, sleep } from '../../client/host/clock.js'

/**
 * Time in milliseconds without calls after which a drain is complete. A shorter time would miss
 * requests that are still arriving.
 */
const QUIET_MS = 10

/** The calls in progress: each unary call, and each pipeline with unanswered calls. */
export class InFlightCalls {
  #count = 0
  #hasBegun = false

  /** Runs a call and counts it. */
  async run<T>(call: () => T | Promise<T>): Promise<T> {
    this.begin()
    try {
      return await call()
    } finally {
      this.end()
    }
  }

  /** Counts a call as in progress until {@link end}. */
  begin(): void {
    this.#count++
    this.#hasBegun = true
  }

  /** Stops counting a call. */
  end(): void {
    this.#count--
  }

  /** Returns whether a call has been in progress since the last time that this was asked. */
  takeActivity(): boolean {
    const wasActive = this.#hasBegun
    this.#hasBegun = this.#count > 0
    return wasActive
  }

  /** Resolves when there are no calls in progress, or after `graceMs` milliseconds. */
  async waitForDrain(clock: Clock, graceMs: number): Promise<void> {
    const untilMs = clock.now() + graceMs
    for (let quiet = this.#count === 0; clock.now() < untilMs; ) {
      await sleep(clock, QUIET_MS)
      if (quiet && this.#count === 0) return
      quiet = this.#count === 0
    }
  }
}
