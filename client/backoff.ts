/** Exponential backoff and jitter, for every retry in the client, the recipes and the server. */

import type { Random } from './host/random.js'

/** Limits for a delay that doubles, before jitter. */
export interface BackoffBounds {
  /** First delay, in milliseconds. */
  readonly minMs: number
  /** Longest delay, in milliseconds. */
  readonly maxMs: number
}

/** The factor for a delay, by the name of the jitter, from a random number in [0, 1). */
const JITTER = {
  /** 0 to 1: spreads out clients that compete for a key. */
  full: (draw: number) => draw,
  /** 0.5 to 1: keeps clients from retrying in step after an outage. */
  half: (draw: number) => 0.5 + draw / 2,
  /** 0.5 to 1.5: keeps the mean. */
  centered: (draw: number) => 0.5 + draw,
  /** 1 to 1.1: never shortens the delay. */
  above: (draw: number) => 1 + draw / 10,
}

/** How a delay is randomized. */
export type Jitter = keyof typeof JITTER

/** Randomizes a delay in milliseconds. Draws one random number. */
export function applyJitter(ms: number, jitter: Jitter, random: Pick<Random, 'next'>): number {
  return ms * JITTER[jitter](random.next())
}

/**
 * Returns a delay in milliseconds: `minMs`, doubled `doublings` times, at most `maxMs`. With a
 * jitter, that delay is then randomized.
 */
export function computeBackoffMs(
  { minMs, maxMs }: BackoffBounds,
  doublings: number,
  ...jitter: [] | [jitter: Jitter, random: Pick<Random, 'next'>]
): number {
  // 2 ** 1024 is infinite, and 0 times that is NaN.
  const ms = Math.min(maxMs, minMs * 2 ** Math.min(doublings, 1_023))
  return jitter.length === 0 ? ms : applyJitter(ms, ...jitter)
}
