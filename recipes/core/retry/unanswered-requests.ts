/** Tracks requests that have not received a response, to explain why a wait timed out. */

import { ConclaveError, type Keyspace } from '../../../client/index.js'
import { getRunningClock, LinkedList } from '../../../client/internal.js'

/** Start times of requests without a response, on the running clock of their client. */
const startTimes = new WeakMap<Keyspace, LinkedList<number>>()

/** Records the start of a request. Returns a function to call when it settles. */
export function trackRequest(client: Keyspace): () => void {
  let times = startTimes.get(client)
  if (times === undefined) {
    times = new LinkedList()
    startTimes.set(client, times)
  }
  const link = times.add(getRunningClock(client.clock).now())
  return () => link.remove()
}

/**
 * Returns why the cluster does not respond, or undefined if it does.
 *
 * @param minMs how long a request must have been without a response to count, in milliseconds.
 */
export function findOutage(client: Keyspace, minMs: number): Error | undefined {
  if (client.connectionError !== undefined) return client.connectionError
  const latestMs = getRunningClock(client.clock).now() - minMs
  const oldestMs = startTimes.get(client)?.first
  if (oldestMs === undefined || oldestMs > latestMs) return undefined
  return new ConclaveError(
    'unavailable',
    'No member of the cluster responded. Check the endpoints and the health of the cluster.',
  )
}
