/**
 * Shares the reads of the past among all visitors of a dashboard. Counting a backlog takes longer
 * the larger it is, so the reads are limited by their time, and not by their number.
 */

import type { Clock } from '../../../client/index.js'

/** After a quiet time, reads may run for this long without a rest. */
const BURST_MS = 2_000
/** Beyond that, they take at most this share of the time. */
const DUTY = 1 / 10
/** The past changes only when a cluster is restored from a backup. */
const KEPT_MS = 10 * 60_000
/** Upper bound on the kept results as JSON, with their keys. */
const KEPT_CHARS_MAX = 8_000_000

/** Stands for a result for which there is no time now. */
export const LATER = Symbol('later')

/** Runs one read at a time, and keeps the results. */
export class SharedReads {
  /** Oldest first. */
  readonly #kept = new Map<string, { result: unknown; chars: number; untilMs: number }>()
  #chars = 0
  /** When the reads so far will have had their rest. */
  #restedMs = Number.NEGATIVE_INFINITY
  #last: Promise<unknown> = Promise.resolve()

  constructor(readonly clock: Clock) {}

  /**
   * Returns the kept result for `key`, or else runs `read`. An error is not kept. The caller must
   * have checked that its visitor may see the result.
   *
   * @param endMs by `clock.now()`; the read does not start after this time.
   */
  get<T>(key: string, endMs: number, read: () => Promise<T>): Promise<T | typeof LATER> {
    const result = this.#last.then(() => this.#run(key, endMs, read))
    this.#last = result.catch(() => {})
    return result
  }

  async #run<T>(key: string, endMs: number, read: () => Promise<T>): Promise<T | typeof LATER> {
    const startMs = this.clock.now()
    for (const [one, { chars, untilMs }] of this.#kept) {
      if (untilMs > startMs && this.#chars <= KEPT_CHARS_MAX) break
      this.#kept.delete(one)
      this.#chars -= chars
    }
    if (this.#kept.has(key)) return this.#kept.get(key)!.result as T
    if (startMs > endMs || this.#restedMs - startMs > BURST_MS / DUTY) return LATER
    try {
      const result = await read()
      const chars = JSON.stringify([key, result]).length
      this.#kept.set(key, { result, chars, untilMs: startMs + KEPT_MS })
      this.#chars += chars
      return result
    } finally {
      this.#restedMs = Math.max(this.#restedMs, startMs) + (this.clock.now() - startMs) / DUTY
    }
  }
}
