/** Exponential backoff between consecutive failures. */

import type { Keyspace } from '../../../client/index.js'
import { applyJitter, computeBackoffMs, sleep } from '../../../client/internal.js'

const BACKOFF_MS_MIN = 100
const BACKOFF_MS_MAX = 5_000
/** Time without a failure after which the delay starts over, in milliseconds. */
const RESET_AFTER_MS = 10_000

/** Delays retries by 100 ms to 5 s, with jitter. The delay doubles with each failure. */
export class BackOff {
  readonly #client: Keyspace
  readonly #signal: AbortSignal
  #delayMs = 0
  #endedAtMs = Number.NEGATIVE_INFINITY

  /** @param signal ends a delay early. */
  constructor(client: Keyspace, signal: AbortSignal) {
    this.#client = client
    this.#signal = signal
  }

  /**
   * Waits before the next attempt.
   *
   * @param firstMs upper bound on the delay after the first failure, in milliseconds.
   */
  async wait(firstMs: number): Promise<void> {
    const { clock, random } = this.#client
    const isFirst = clock.now() - this.#endedAtMs > RESET_AFTER_MS
    const doubledMs = computeBackoffMs({ minMs: this.#delayMs, maxMs: BACKOFF_MS_MAX }, 1)
    this.#delayMs = isFirst ? firstMs : Math.max(BACKOFF_MS_MIN, doubledMs)
    if (this.#delayMs > 0)
      await sleep(clock, applyJitter(this.#delayMs, 'half', random), this.#signal)
    this.#endedAtMs = clock.now()
  }
}
