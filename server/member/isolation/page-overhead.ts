/** Estimates how much more of the database the live keys take because pages are only partly filled. */

import type { Store } from '../../mvcc/store.js'

const SAMPLE_INTERVAL_MS = 500
/** The database merges pages that are less than a quarter full. */
const FACTOR_MAX = 4

/** The overhead at one member. */
export class PageOverhead {
  readonly #usedBytes: () => number
  #samples = [1, 1]
  #sampledAtMs = Number.NEGATIVE_INFINITY

  /** @param usedBytes returns the size of the database's pages that are in use. */
  constructor(usedBytes: () => number) {
    this.#usedBytes = usedBytes
  }

  /** Returns the factor for the store's estimate of its live bytes, from 1 to 4. */
  measure({ liveBytes, historyBytes, isCompacting }: Store, nowMs: number): number {
    if (!isCompacting && nowMs - this.#sampledAtMs >= SAMPLE_INTERVAL_MS) {
      this.#sampledAtMs = nowMs
      // The estimate of the history leaves out deletions, of which each version has at most one.
      this.#samples = [this.#samples[1]!, this.#usedBytes() / (liveBytes + 2 * historyBytes + 1)]
    }
    // One sample is too high if a compaction has just ended, and is not committed yet.
    return Math.max(1, Math.min(FACTOR_MAX, ...this.#samples))
  }
}
