/**
 * The option `waitMs` of the calls that wait for other processes.
 *
 * A long wait is a plain time limit. A short one may be over before the cluster has responded, so it
 * ends only when others are known to block the call, or when the cluster's own time is up.
 */

import type { Keyspace } from '../../../client/index.js'
import {
  checkNotNegative,
  checkOptionNames,
  getRunningClock,
  type Known,
} from '../../../client/internal.js'
import { type BlockLimit, type WaitOptions, withBlockLimit } from './wait-context.js'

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

/** Names of the {@link WaitLimitOptions}. */
export const WAIT_LIMIT_NAMES: Known<keyof WaitLimitOptions> = { waitMs: true, signal: true }

/** A cluster that responds within this time is not down, in milliseconds. */
export const RESPONSE_MS = 2_000

/** Returns whether a wait may be over before the cluster has responded. */
export function isShortWait(waitMs: number | undefined): waitMs is number {
  return waitMs !== undefined && waitMs < RESPONSE_MS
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

/**
 * Converts a caller's options to those of a `WaitContext`.
 *
 * @param confirm see {@link BlockLimit.confirm}.
 * @throws {ConclaveError} `invalid-argument`.
 */
export function limitWait(options: WaitLimitOptions, confirm?: BlockLimit['confirm']): WaitOptions {
  checkOptionNames(options, WAIT_LIMIT_NAMES)
  const { signal, waitMs } = options
  if (waitMs !== undefined) checkNotNegative(waitMs, 'waitMs')
  if (!isShortWait(waitMs)) return { signal, timeoutMs: waitMs }
  return withBlockLimit({ signal, timeoutMs: RESPONSE_MS }, { waitMs, confirm })
}
