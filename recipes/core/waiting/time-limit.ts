/** Limits the wait for work that cannot be aborted. The work continues in the background. */

import type { Keyspace, Timer } from '../../../client/index.js'
import { getRunningClock } from '../../../client/internal.js'
import { onAbort } from '../retry/abort.js'

/** Interval at which closing checks a condition that no event announces, in milliseconds. */
export const CHECK_INTERVAL_MS = 50

/** Starts a time limit: an abort, or a function that adds a listener and returns its removal. */
type Start = AbortSignal | ((listener: () => void) => () => void)

/**
 * Awaits a promise for at most `timeoutMs` milliseconds.
 *
 * @param timeoutMs a function is called when the limit starts.
 * @param onTimeout returns the result for the case that the time is up.
 * @param from Default: the limit starts now.
 */
export function withTimeLimit<T>(
  { clock }: Pick<Keyspace, 'clock'>,
  promise: Promise<T>,
  timeoutMs: number | (() => number),
  onTimeout: () => T | Promise<T>,
  from?: Start,
): Promise<T> {
  return new Promise((resolve, reject) => {
    let timer: Timer | undefined
    const start = () => {
      const ms = typeof timeoutMs === 'number' ? timeoutMs : timeoutMs()
      timer = clock.after(ms, () => resolve(onTimeout()))
    }
    if (from === undefined) start()
    const removeListener = typeof from === 'function' ? from(start) : from && onAbort(from, start)
    const stop = () => {
      removeListener?.()
      timer?.cancel()
    }
    promise.then(stop, stop)
    promise.then(resolve, reject)
  })
}

/** Like {@link withTimeLimit}, but returns whether the work has finished in time. */
export function waitAtMost(
  client: Pick<Keyspace, 'clock'>,
  work: Promise<unknown>,
  ms: number,
  from?: Start,
) {
  const finished = work.then(() => true)
  return withTimeLimit(client, finished, ms, () => false, from)
}

/** Like {@link waitAtMost}, but time in which the event loop is blocked does not count. */
export function waitForCluster(client: Keyspace, work: Promise<unknown>, ms: number, from?: Start) {
  return waitAtMost({ clock: getRunningClock(client.clock) }, work, ms, from)
}
