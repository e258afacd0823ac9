/**
 * The rate of a limiter, and its stored state: a token bucket, with the log of a sliding window.
 *
 * A permit needs a token, and room in the window if the rate has one. Permits that fit the window
 * always fit a bucket of the same limit. The bucket then only counts for processes without a window.
 *
 * A count's `burst` less its `tokens` is what has been used. A higher rate raises both, so the
 * difference is granted once, however many processes bring it.
 */

import {
  applyWithdrawal,
  type BucketCount,
  checkInteger,
  countPermits,
  describeValue,
  dropExpired,
  findExpiry,
  invalidArgument,
  isWindowLog,
} from '../../client/internal.js'

/** How many permits a rate limiter grants. */
export interface RateLimit {
  /**
   * Upper bound on the permits in any period of `intervalMs`, or their average in a token bucket. A
   * positive number. A fraction makes the limiter a token bucket.
   */
  readonly limit: number
  /** Time in which `limit` permits are granted, in milliseconds. A positive number. */
  readonly intervalMs: number
  /**
   * Makes the limiter a token bucket of this capacity: the number of permits that can be granted at
   * once after an idle period. At least 1. Default: none. Up to `limit` can then be granted at once.
   */
  readonly burst?: number | undefined
}

/** A {@link RateLimit} with its defaults. */
export interface Rate extends RateLimit {
  readonly burst: number
  /** Upper bound on the permits in the sliding window of `intervalMs`. Default: no window. */
  readonly windowLimit?: number
  /** How long a refusal blocks all calls, in milliseconds. The window is empty afterwards. Default: 0. */
  readonly blockMs?: number
}

/** The permits that are left for a rate. */
export interface TokenCount extends RateLimit, BucketCount {
  readonly burst: number
  /** End of a block, on the clock of `atMs`. */
  readonly blockedUntilMs?: number | undefined
  /** The rate from `setLimit()`, which replaces the options of all processes. */
  readonly override?: Rate
}

/** A count that was current at `atMs`, on the clock for delays. */
export interface KnownCount {
  readonly count: TokenCount
  readonly atMs: number
}

/**
 * Value of the key, as JSON. Its own rate is that of the process that created it, until one with a
 * higher `burst` takes a permit.
 */
export interface Bucket extends TokenCount {
  /** Used permits that a lowered `override` had no room for. A raise before that time repays them. */
  readonly overdrawn?: { readonly permits: number; readonly untilMs: number } | undefined
  /** Separate counts for other intervals. */
  readonly windows?: readonly TokenCount[]
}

/** Checks a rate and adds its defaults. @throws {ConclaveError} `invalid-argument`. */
export function resolveRate({ limit, intervalMs, burst }: RateLimit, blockSize = 1): Rate {
  for (const [name, value] of Object.entries({ limit, intervalMs }))
    if (!isPositive(value))
      throw invalidArgument(
        `${name} must be a finite number greater than 0, not ${describeValue(value)}.`,
      )
  if (burst !== undefined) checkInteger(burst, 'burst', 1)
  if (burst === undefined && blockSize === 1 && Number.isInteger(limit))
    return { limit, intervalMs, burst: limit, windowLimit: limit }
  return { limit, intervalMs, burst: burst ?? Math.max(1, Math.floor(limit)) }
}

/** Returns the rate that a process uses. It has a window only if both rates have one. */
export function applyOverride(own: Rate, override: Rate | undefined): Rate {
  if (override === undefined || own.windowLimit !== undefined) return override ?? own
  const { limit, intervalMs, burst } = override
  return { limit, intervalMs, burst }
}

/** Returns the count of a rate that no call has used. */
export function createCount({ limit, intervalMs, burst }: Rate, atMs: number): TokenCount {
  return { tokens: burst, atMs, limit, intervalMs, burst }
}

/**
 * Returns the rate by which a process keeps the tokens of a count. A window is limited by its log,
 * so it leaves the tokens of a higher rate as they are.
 */
export function getTokenRate(count: TokenCount, rate: Rate): Rate {
  if (rate.windowLimit === undefined || count.override || count.burst <= rate.burst) return rate
  return { ...rate, burst: count.burst, limit: findHigherLimit(rate, count) }
}

/** Returns the limit of the faster rate, for the interval of the first one. */
function findHigherLimit({ limit, intervalMs }: RateLimit, other: RateLimit): number {
  return Math.max(limit, other.limit * (intervalMs / other.intervalMs))
}

/** Returns the count at a later time, raised to the rate if that has a higher `burst`. */
export function advanceCount<T extends TokenCount>(count: T, rate: Rate, elapsedMs: number): T {
  // A spread is slow if other properties follow it.
  const next: { -readonly [K in keyof TokenCount]: TokenCount[K] } = { ...count }
  const { limit, intervalMs, burst } = getTokenRate(count, rate)
  if (burst > count.burst && count.override === undefined) {
    next.tokens += burst - count.burst
    next.burst = burst
    next.limit = findHigherLimit(count, rate)
  }
  next.tokens = Math.min(burst, next.tokens + (elapsedMs * limit) / intervalMs)
  next.atMs += elapsedMs
  if (count.log !== undefined) {
    const log = dropExpired(count.log, rate.intervalMs, next.atMs)
    next.log = log.length > 0 ? log : undefined
  }
  if (next.atMs >= (count.blockedUntilMs ?? Number.NaN)) next.blockedUntilMs = undefined
  return next as T
}

/** Returns how many permits can be granted at the time of the count, including a fraction. */
export function countAvailable(count: TokenCount, { windowLimit }: Rate): number {
  if (count.blockedUntilMs !== undefined) return 0
  if (windowLimit === undefined) return count.tokens
  return Math.max(0, Math.min(count.tokens, windowLimit - countPermits(count.log ?? [])))
}

/** Returns the time from the count until this many permits can be granted, in milliseconds. */
export function computeWaitMs(count: TokenCount, rate: Rate, permits: number): number {
  const { tokens, atMs, log = [], blockedUntilMs = atMs } = count
  const excess = countPermits(log) + permits - (rate.windowLimit ?? Number.POSITIVE_INFINITY)
  const freeAtMs = excess > 0 ? (findExpiry(log, rate.intervalMs, excess) ?? atMs) : atMs
  const refillMs = (permits - tokens) * msPerToken(getTokenRate(count, rate))
  return Math.max(refillMs, freeAtMs - atMs, blockedUntilMs - atMs)
}

/** Returns a withdrawal in the form that the leader can apply. */
export function createWithdrawal(rate: Rate, take: number, atMs: number) {
  const { burst, windowLimit, intervalMs: windowMs } = rate
  return windowLimit === undefined
    ? { take, atMs, msPerToken: msPerToken(rate), burst }
    : { permits: take, atMs, msPerToken: msPerToken(rate), burst, windowLimit, windowMs }
}

/** Returns the count after a withdrawal at its own time. */
export function withdraw(count: TokenCount, rate: Rate, take: number): TokenCount {
  const change = createWithdrawal(getTokenRate(count, rate), take, count.atMs)
  return { ...count, ...applyWithdrawal(change, count) }
}

/** Returns the time in which one token accrues, in milliseconds. */
export function msPerToken({ limit, intervalMs }: Rate): number {
  return intervalMs / limit
}

/** Whether two rates have the same numbers. */
export function isSameRate(a: Rate, b: Rate): boolean {
  return a.limit === b.limit && a.intervalMs === b.intervalMs && a.burst === b.burst
}

/** Whether a bucket has this rate, and no other. */
export function hasOnlyRate(bucket: Bucket, rate: Rate): boolean {
  return !(bucket.override ?? bucket.windows) && isSameRate(rate, bucket)
}

/** Decodes the value of the key. Undefined if it is not a bucket. */
export function parseBucket(text: string): Bucket | undefined {
  try {
    const bucket = JSON.parse(text) as Bucket
    const { override = bucket, windows = [] } = bucket
    return isCount(bucket) && isRate(override) && windows.every(isCount) ? bucket : undefined
  } catch {
    return undefined
  }
}

function isCount(count: TokenCount): boolean {
  const { tokens, atMs, log = [] } = count
  return (
    isWindowLog(log) &&
    Number.isFinite(tokens) &&
    tokens >= 0 &&
    Number.isFinite(atMs) &&
    isRate(count)
  )
}

function isRate({ limit, intervalMs, burst }: Rate): boolean {
  return [limit, intervalMs, burst].every(isPositive)
}

function isPositive(value: number): boolean {
  return Number.isFinite(value) && value > 0
}
