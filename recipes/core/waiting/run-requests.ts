/** The time limit of calls that wait only for the cluster. */

import type { Keyspace } from '../../../client/index.js'
import { getRunningClock } from '../../../client/internal.js'
import { type OperationInfo, runOperation } from './operation.js'
import type { WaitContext, WaitOptions } from './wait-context.js'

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
