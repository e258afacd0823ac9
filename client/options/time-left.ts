/** Lets all requests of one call share its time limit. */

import { getRunningClock } from '../host/blocked-time.js'
import type { Clock } from '../host/clock.js'
import type { RequestOptions } from './request-options.js'

/**
 * Returns options whose `timeoutMs` counts down from now, to 1 ms. A copy of them keeps its value.
 * Without a valid `timeoutMs`, returns the same options: each request then has the client's limit.
 */
export function withTimeLeft<T extends RequestOptions>(clock: Clock, options: T): T {
  const timeoutMs = options?.timeoutMs
  if (typeof timeoutMs !== 'number' || !(timeoutMs > 0)) return options
  const running = getRunningClock(clock)
  const endMs = running.now() + timeoutMs
  return {
    ...options,
    get timeoutMs() {
      return Math.max(1, Math.ceil(endMs - running.now()))
    },
  }
}
