/** The rate of a limiter, and the stored state of its token bucket. */

import { checkInteger, describeValue, invalidArgument } from '../../client/internal.js'

/** How many permits a rate limiter grants. */
export interface RateLimit {
  /** Number of permits granted per `intervalMs`. A positive number. */
  readonly limit: number
  /** Time in which `limit` permits are granted, in milliseconds. A positive number. */
  readonly intervalMs: number
  /**
   * Capacity of the bucket: the number of permits that can be granted at once after an idle period.
   * At least 1. Default: `limit`, or 1 if `limit` is less.
   */
  readonly burst?: number | undefined
}

/** A {@link RateLimit} with its default. */
export type Rate = RateLimit & { readonly burst: number }

/** The tokens that are left for a rate. */
export interface TokenCount extends Rate {
  readonly tokens: number
  /** Time when `tokens` was computed, in milliseconds since 1970. Invariant: never decreases. */
  readonly atMs: number
}

/**
 * Value of the key, as JSON. Its own rate is that of the process that created it. Later processes
 * leave it unchanged.
 */
export interface Bucket extends TokenCount {
  /** The rate from `setLimit()`, which replaces the options of all processes. */
  readonly override?: Rate
  /** Separate counts for other intervals. */
  readonly windows?: readonly TokenCount[]
}

/** Checks a rate and adds its default. @throws {ConclaveError} `invalid-argument`. */
export function resolveRate({ limit, intervalMs, burst }: RateLimit): Rate {
  for (const [name, value] of Object.entries({ limit, intervalMs }))
    if (!isPositive(value))
      throw invalidArgument(
        `${name} must be a finite number greater than 0, not ${describeValue(value)}.`,
      )
  if (burst !== undefined) checkInteger(burst, 'burst', 1)
  return { limit, intervalMs, burst: burst ?? Math.max(1, Math.floor(limit)) }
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
  const { tokens, atMs } = count
  return Number.isFinite(tokens) && tokens >= 0 && Number.isFinite(atMs) && isRate(count)
}

function isRate({ limit, intervalMs, burst }: Rate): boolean {
  return [limit, intervalMs, burst].every(isPositive)
}

function isPositive(value: number): boolean {
  return Number.isFinite(value) && value > 0
}
