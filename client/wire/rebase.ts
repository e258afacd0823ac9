/**
 * Describes a compare-and-swap as a relative change, which the leader may apply to a newer value
 * than the one that the client knew. Other servers ignore the description. See docs/internals/protocol.md.
 */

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

/** A change that does not depend on the exact value before it. */
export type RelativeChange = Addition | Withdrawal

/** Every `TxnRequest.rebase` starts with this. */
export const REBASE_START = '{"replaces":'
/** Integers below this cannot overflow in one addition, or in any part of it. */
export const ADDITION_MAX = 2 ** 52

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
  const { tokens, atMs } = bucket
  // A client that does not know the stored rates has chosen the wrong refill and the wrong lease.
  if (JSON.stringify(Object.assign(next, { tokens, atMs })) !== current) return undefined
  if (!Number.isFinite(tokens) || !Number.isFinite(atMs) || tokens < 0) return undefined
  Object.assign(next, applyWithdrawal(change, bucket))
  return next.tokens >= 0 ? JSON.stringify(next) : undefined
}

/** Returns a bucket's count after a withdrawal. It is negative if the bucket has too few tokens. */
export function applyWithdrawal(change: Withdrawal, before: { tokens: number; atMs: number }) {
  const atMs = Math.max(before.atMs, change.atMs)
  const refilled = before.tokens + (atMs - before.atMs) / change.msPerToken
  return { tokens: Math.min(change.burst, refilled) - change.take, atMs }
}
