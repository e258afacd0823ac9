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
  #hasRead = false

  /** Runs a call and counts it. */
  async run<T>(call: () => T | Promise<T>): Promise<T> {
    this.begin()
    try {
      return await call()
    } finally {
      this.end()
    }
  }

  /** Counts a call as in progress until {@link end}. @param mayRead false if it only writes. */
  begin(mayRead = true): void {
    this.#count++
    this.#hasRead ||= mayRead
  }

  /** Stops counting a call. */
  end(): void {
    this.#count--
  }

  /** Whether no call is in progress. */
  get isIdle(): boolean {
    return this.#count === 0
  }

  /** Returns whether a call that may read has begun since the last time that this was asked. */
  takeHasRead(): boolean {
    const hasRead = this.#hasRead
    this.#hasRead = false
    return hasRead
  }

  /** Resolves when there are no calls in progress, or after `graceMs` milliseconds. */
  async waitForDrain(clock: Clock, graceMs: number): Promise<void> {
    const untilMs = clock.now() + graceMs
    for (let quiet = this.#count === 0; clock.now() < untilMs;) {
      await sleep(clock, QUIET_MS)
      if (quiet && this.#count === 0) return
      quiet = this.#count === 0
    }
  }
}
