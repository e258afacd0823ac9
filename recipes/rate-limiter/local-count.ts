/** What a client with `failOpen` knows about one limit: the shared count, and what it has added. */

import {
  advanceCount,
  applyOverride,
  createCount,
  type KnownCount,
  msPerToken,
  type Rate,
  type TokenCount,
} from './rate.js'

/** All times are on the clock for delays. */
export class LocalCount {
  /** The shared count as it was last seen, with the permits from {@link #unshared}. */
  #known: KnownCount | undefined
  /** Only the permits that were granted from memory, which the cluster never learns of. */
  #unshared: KnownCount | undefined
  /** The tokens of those permits. They come back last, when the bucket is all but full. */
  #owed = { tokens: 0, untilMs: 0, msPerToken: 1 }
  /** Whether {@link #known} is newer than those permits, and lacks them. */
  #isFresh = false
  #seenAtMs = Number.NEGATIVE_INFINITY

  /**
   * Records the shared count.
   *
   * @param askedAtMs when a read was sent. It may lack a write whose response has come since.
   */
  see(known: KnownCount, askedAtMs = Number.POSITIVE_INFINITY): void {
    if (askedAtMs < this.#seenAtMs) return
    this.#seenAtMs = known.atMs
    this.#known = known
    this.#isFresh = true
  }

  /** Returns the rate in effect, given the options of a limiter. */
  getRate(own: Rate): Rate {
    return applyOverride(own, this.#known?.count.override)
  }

  /**
   * Calls `plan` with the count at `nowMs`, and applies the function that it returns.
   *
   * @returns the count afterwards.
   */
  change(
    rate: Rate,
    nowMs: number,
    plan: (count: TokenCount) => (count: TokenCount) => TokenCount,
  ): KnownCount {
    const advance = (known: KnownCount | undefined) =>
      known ? advanceCount(known.count, rate, nowMs - known.atMs) : createCount(rate, nowMs)
    const [known, unshared] = [advance(this.#known), advance(this.#unshared)]
    const owed = this.#countOwed(nowMs)
    const count = this.#isFresh ? addCounts(known, unshared, owed) : known
    const apply = plan(count)
    const after = apply(count)
    this.#isFresh = false
    this.#unshared = { count: apply(unshared), atMs: nowMs }
    this.#known = { count: after, atMs: nowMs }
    // A window has its permits in the log.
    if (rate.windowLimit === undefined)
      this.#owed = {
        tokens: owed + count.tokens - after.tokens,
        untilMs: nowMs + (rate.burst - after.tokens) * msPerToken(rate),
        msPerToken: msPerToken(rate),
      }
    return this.#known
  }

  #countOwed(nowMs: number): number {
    const { tokens, untilMs, msPerToken } = this.#owed
    return Math.max(0, Math.min(tokens, (untilMs - nowMs) / msPerToken))
  }
}

/** Returns `count` less `owed` tokens, with the log and the block of `more` for the same moment. */
function addCounts(count: TokenCount, more: TokenCount, owed: number): TokenCount {
  const shiftMs = count.atMs - more.atMs
  const added = (more.log ?? []).map(([atMs, permits]) => [atMs + shiftMs, permits] as const)
  return {
    ...count,
    tokens: Math.max(0, count.tokens - owed),
    log: [...(count.log ?? []), ...added].sort(([a], [b]) => a - b),
    blockedUntilMs: count.blockedUntilMs ?? (more.blockedUntilMs && more.blockedUntilMs + shiftMs),
  }
}
