/**
 * Turns a caller's options into the limits of a wait. A call that waits for other processes takes
 * `waitMs`, and any other `timeoutMs`.
 */

import type { Keyspace } from '../../../client/index.js'
import {
  checkNotNegative,
  checkOptions,
  checkPositive,
  checkSignal,
  getRunningClock,
  type OptionTable,
} from '../../../client/internal.js'
import { findLastResponseMs } from './responses.js'

/** Options for calls that wait. */
export interface WaitOptions {
  /**
   * Aborts the wait with `cancelled`, or with `deadline-exceeded` if the signal comes from
   * `AbortSignal.timeout()`.
   */
  readonly signal?: AbortSignal | undefined
  /**
   * Time limit for the whole call, including its wait behind this process's other calls, in
   * milliseconds. Fails with `unavailable` if no
   * member can be reached, and otherwise with `deadline-exceeded`. Default: the client's `timeoutMs`, or no limit
   * for `stm` and for calls such as `start` that wait for background work. A blocked event loop
   * extends the limit, so that the client can read what has arrived.
   */
  readonly timeoutMs?: number | undefined
}

/** Options for calls that wait for other processes, as for a lock, a barrier or an item. */
export interface WaitLimitOptions extends Pick<WaitOptions, 'signal'> {
  /**
   * How long to wait for other processes, in milliseconds. With 0, the call takes what is free or
   * ready, and otherwise fails. The cluster gets at least 2 s to respond. Default: no limit.
   *
   * A call for a lock, permit, leadership or worker id then fails with `busy`, or with `unavailable`
   * if the cluster did not respond. Other calls fail with `unavailable` if no member can be reached,
   * and otherwise with `deadline-exceeded`.
   *
   * The call can take longer than this. It needs up to 1 s to leave the queue and read the holder,
   * and with a limit below 2 s, the cluster has 2 s for each step. A blocked event loop also
   * extends it.
   */
  readonly waitMs?: number | undefined
}

/** The checks of the {@link WaitOptions}. */
export const WAIT_OPTIONS: OptionTable<WaitOptions> = {
  signal: checkSignal,
  timeoutMs: checkPositive,
}

/** The checks of the {@link WaitLimitOptions}. */
export const WAIT_LIMIT_OPTIONS: OptionTable<WaitLimitOptions> = {
  waitMs: checkNotNegative,
  signal: checkSignal,
}

/** What ends a wait. Times are milliseconds in which the event loop runs. Default: no limit. */
export interface Limits {
  readonly signal?: AbortSignal | undefined
  /** For the whole call. */
  readonly timeoutMs?: number | undefined
  /** From this time on, the wait ends as soon as others are known to block it. */
  readonly blockedMs?: number | undefined
  /** For a cluster that does not respond. With `blockedMs`, it does not run while others block. */
  readonly silenceMs?: number | undefined
}

/** A cluster that responds within this time is not down, in milliseconds. */
export const RESPONSE_MS = 2_000

/**
 * Returns the limits of a call that takes `timeoutMs`.
 *
 * @param silenceMs applies without that option. A call with many requests, or behind many other
 *   calls, may thus take longer. Default: the client's `timeoutMs`.
 * @throws {ConclaveError} `invalid-argument`.
 */
export function limitCall(
  client: Keyspace,
  options: WaitOptions,
  silenceMs = client.timeoutMs,
): Limits {
  checkOptions(options, WAIT_OPTIONS)
  const { signal, timeoutMs } = options
  return toLimits(signal, timeoutMs, undefined, timeoutMs === undefined ? silenceMs : undefined)
}

/**
 * Returns the limits of a call that takes `waitMs`. A long wait is a plain time limit. A short one may
 * be over before the cluster has responded, which therefore has its own time.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function limitWait(options: WaitLimitOptions): Limits {
  checkOptions(options, WAIT_LIMIT_OPTIONS)
  const { signal, waitMs } = options
  return isShortWait(waitMs) ? toLimits(signal, RESPONSE_MS, waitMs) : toLimits(signal, waitMs)
}

function toLimits(
  signal: AbortSignal | undefined,
  timeoutMs: number | undefined,
  blockedMs?: number,
  silenceMs?: number,
): Limits {
  return { signal, timeoutMs, blockedMs, silenceMs }
}

/** Returns whether a wait may be over before the cluster has responded. */
export function isShortWait(waitMs: number | undefined): waitMs is number {
  return waitMs !== undefined && waitMs < RESPONSE_MS
}

/** Gives a call the client's `timeoutMs` unless it has one, whatever else the cluster responds to. */
export function withClientTimeout<T extends WaitOptions>(client: Keyspace, options: T): T {
  // Invalid options are passed on, so that the check of the caller names them.
  if (typeof options !== 'object' || options === null || Array.isArray(options)) return options
  return options.timeoutMs === undefined ? { ...options, timeoutMs: client.timeoutMs } : options
}

/** Whether the caller allows more time than a request has that several calls may share. */
export function hasLongerTimeout(client: Keyspace, { timeoutMs = 0 }: WaitOptions): boolean {
  return timeoutMs > (client.timeoutMs ?? Number.POSITIVE_INFINITY)
}

/** Returns a function that tells how many milliseconds are left of `timeoutMs`, or else of `silenceMs`. */
export function startTimeLimit(
  client: Keyspace,
  { timeoutMs, silenceMs = Number.POSITIVE_INFINITY }: Limits,
  calledAtMs = getRunningClock(client.clock).now(),
): () => number {
  const clock = getRunningClock(client.clock)
  if (timeoutMs !== undefined) return () => calledAtMs + timeoutMs - clock.now()
  return () =>
    Math.max(calledAtMs, findLastResponseMs(client) ?? calledAtMs) + silenceMs - clock.now()
}

/** Starts the `waitMs` of a call that sends requests before it waits. A short one applies to each step. */
export function shareWaitLimit(client: Keyspace, waitMs = Number.POSITIVE_INFINITY) {
  const clock = getRunningClock(client.clock)
  const startMs = clock.now()
  const getSpentMs = () => (waitMs < RESPONSE_MS ? 0 : clock.now() - startMs)
  return {
    /** Returns the `timeoutMs` of the next request; undefined for the client's. */
    forRequest(): number | undefined {
      const leftMs = Math.max(1, Math.ceil(Math.max(waitMs, RESPONSE_MS) - getSpentMs()))
      return leftMs < (client.timeoutMs ?? Number.POSITIVE_INFINITY) ? leftMs : undefined
    },
    /** Returns the `waitMs` of the wait. Only whole seconds count, so that errors name the caller's number. */
    forWait(): number {
      const leftMs = waitMs - Math.floor(getSpentMs() / 1_000) * 1_000
      return Math.max(leftMs, Math.min(waitMs, RESPONSE_MS))
    },
  }
}
