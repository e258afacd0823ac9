/** Divides long work into slices, so that timers and network I/O run in between. */

import type { Clock } from '../../client/index.js'
import { nextTurn } from '../../client/internal.js'

/** A slice ends after this time, in milliseconds, or after this many items. */
const SLICE_MS = 4
const SLICE_ITEMS_MAX = 500

/**
 * Measures the slices of one loop.
 *
 * @example
 * for (const item of items) {
 *   work(item)
 *   if (slices.count()) await slices.next()
 * }
 */
export class Slices {
  readonly #clock: Clock
  #endMs: number
  #items = 0

  /** Starts the first slice. */
  constructor(clock: Clock) {
    this.#clock = clock
    this.#endMs = clock.now() + SLICE_MS
  }

  /** Counts a finished item. Returns whether the slice is over. */
  count(): boolean {
    return ++this.#items >= SLICE_ITEMS_MAX || this.#clock.now() >= this.#endMs
  }

  /** Starts the next slice in a later turn of the event loop. */
  async next(): Promise<void> {
    await nextTurn(this.#clock)
    this.#items = 0
    this.#endMs = this.#clock.now() + SLICE_MS
  }
}
