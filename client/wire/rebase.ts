/**
 * Describes a compare-and-swap as a relative change, which the leader may apply to a newer value
 * than the one that the client knew. Other servers ignore the description. See docs/internals/protocol.md.
 */

import {
  addPermits,
  countPermits,
  dropExpired,
  isWindowLog,
  type WindowLog,
} from './sliding-window.js'

/** Adds to an integer in decimal digits. */
export interface Addition {
  readonly add: number
}

/** Refills a token bucket up to the time `atMs`, and takes tokens if it has that many. */
export interface Withdrawal {
  readonly take: number
  readonly atMs: number
  readonly msPerToken: number
  readonly burst: number
  /** Whether the intended value is also right if the key has expired: the bucket was full. */
  readonly orMissing?: true | undefined
}

/**
 * A {@link Withdrawal} that must also fit into a sliding window.
 */
export interface WindowWithdrawal extends Omit<Withdrawal, 'take'> {
  readonly permits: number
  readonly windowLimit: number
  readonly windowMs: number
}

/** The part of a bucket that a withdrawal changes. */
export interface BucketCount {
  readonly tokens: number
  /** Time when `tokens` was computed, in milliseconds since 1970. Invariant: never decreases. */
  readonly atMs: number
  /** The permits of the sliding window, on the same clock. */
  readonly log?: WindowLog | undefined
}

/** A change that does not depend on the exact value before it. */
export type RelativeChange = Addition | Withdrawal | WindowWithdrawal

/** Every `TxnRequest.rebase` starts with this. */
export const REBASE_START = '{"replaces":'
/** Integers below this cannot overflow in one addition, or in any part of it. */
export const ADDITION_MAX = 2 ** 52
/** Up to this limit, a window's log has an entry for each permit, and still fits the leader's rewrite. */
const EXACT_LIMIT_MAX = 128
/** The log of a higher limit has 21 entries, which costs up to 5% of the rate. */
const WINDOW_STEPS = 20

/** @param replaces number of leading compares that a compare with the newer value replaces. */
export function encodeRebase(replaces: number, change: RelativeChange): string {
  return JSON.stringify({ replaces, ...change })
}

/**
 * Returns the value after a change; undefined if the change does not apply to `current`.
 *
 * @param intended the value that the client has computed from the one it knew.
 * @throws {Error} if a withdrawal meets a value that is not a JSON object.
 */
export function applyChange(change: RelativeChange, current: string, intended: string) {
  if ('add' in change) {
    const isSmall = (n: number) => Number.isInteger(n) && Math.abs(n) < ADDITION_MAX
    const applies = /^-?\d+$/.test(current) && isSmall(Number(current)) && isSmall(change.add)
    return applies ? String(Number(current) + change.add) : undefined
  }
  const [bucket, next] = [JSON.parse(current), JSON.parse(intended)]
  const { tokens, atMs, log } = bucket
  if ('permits' in change) next.log = log
  // A client that does not know the stored rates has chosen the wrong refill and the wrong lease.
  if (JSON.stringify(Object.assign(next, { tokens, atMs })) !== current) return undefined
  if (!Number.isFinite(tokens) || !Number.isFinite(atMs) || tokens < 0) return undefined
  if (!isWindowLog(log ?? [])) return undefined
  Object.assign(next, applyWithdrawal(change, bucket))
  if ('permits' in change && !(countPermits(next.log) <= change.windowLimit)) return undefined
  return next.tokens >= 0 ? JSON.stringify(next) : undefined
}

/** Returns a bucket's count after a withdrawal, even one that exceeds the tokens or the window. */
export function applyWithdrawal(
  change: Withdrawal | WindowWithdrawal,
  before: BucketCount,
): BucketCount {
  const atMs = Math.max(before.atMs, change.atMs)
  const tokens = Math.min(change.burst, before.tokens + (atMs - before.atMs) / change.msPerToken)
  if (!('permits' in change)) return { tokens: tokens - change.take, atMs }
  const { permits, windowMs, windowLimit } = change
  const stepMs = windowLimit <= EXACT_LIMIT_MAX ? 1 : windowMs / WINDOW_STEPS
  const live = dropExpired(before.log ?? [], windowMs, atMs)
  const log = addPermits(live, permits, Math.floor(atMs), stepMs)
  return { tokens: tokens - permits, atMs, log }
}
