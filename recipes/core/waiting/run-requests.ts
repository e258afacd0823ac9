/** The time limit of calls that wait only for the cluster. */

import type { Keyspace } from '../../../client/index.js'
import { checkPositive, getRunningClock } from '../../../client/internal.js'
import { findOutage } from '../retry/unanswered-requests.js'
import { type OperationInfo, runOperation } from './operation.js'
import { findBlockLimit, type WaitContext, type WaitOptions } from './wait-context.js'

/** When each client last got a response to such a call, on its running clock. */
const respondedAtMs = new WeakMap<Keyspace, number>()

/** Records that the cluster has responded to a request, which extends the default time limit. */
export function noteResponse(client: Keyspace): void {
  respondedAtMs.set(client, getRunningClock(client.clock).now())
}

/** Returns the time of the last {@link noteResponse}. */
export function findLastResponseMs(client: Keyspace): number | undefined {
  return respondedAtMs.get(client)
}

/**
 * Runs an operation. Without `timeoutMs`, it times out when the cluster has not responded for the
 * client's `timeoutMs`. A call with many requests, or behind many other calls, may thus take longer.
 * With a limit of its own for waiting on others, `timeoutMs` measures such silence too.
 *
 * @param timeoutMs takes the place of the client's.
 */
export function runRequests<T>(
  client: Keyspace,
  info: OperationInfo,
  options: WaitOptions,
  run: (waiting: WaitContext) => Promise<T>,
  timeoutMs = client.timeoutMs,
): Promise<T> {
  if (findBlockLimit(options) !== undefined) {
    const silenceMs = options.timeoutMs ?? timeoutMs ?? Number.POSITIVE_INFINITY
    checkPositive(silenceMs, 'timeoutMs')
    const getLeftMs = startTimeLimit(client, {}, silenceMs)
    return runOperation(client, info, { ...options, timeoutMs: undefined }, (waiting) => {
      const isIdle = () => waiting.obstacle !== undefined && !findOutage(client, silenceMs)
      waiting.timeOutWhenDue(silenceMs, () => (isIdle() ? silenceMs : getLeftMs()))
      return run(waiting)
    })
  }
  if (options.timeoutMs !== undefined || timeoutMs === undefined)
    return runOperation(client, info, options, run)
  return runOperation(client, info, options, (waiting) => {
    waiting.timeOutWhenDue(timeoutMs, startTimeLimit(client, options, timeoutMs))
    return run(waiting)
  })
}

/** Returns a function that tells how many milliseconds are left of that time limit. */
export function startTimeLimit(
  client: Keyspace,
  { timeoutMs }: WaitOptions,
  defaultMs = client.timeoutMs ?? Number.POSITIVE_INFINITY,
): () => number {
  const clock = getRunningClock(client.clock)
  const calledAtMs = clock.now()
  if (timeoutMs !== undefined) return () => calledAtMs + timeoutMs - clock.now()
  return () =>
    Math.max(calledAtMs, respondedAtMs.get(client) ?? calledAtMs) + defaultMs - clock.now()
}
