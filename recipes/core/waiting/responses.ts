/** Knows whether the cluster responds to a client, for time limits and their errors. */

import { ConclaveError, type Keyspace } from '../../../client/index.js'
import { getRunningClock, LinkedList } from '../../../client/internal.js'

/** Times are on the running clock of the client. */
interface Responses {
  /** The starts of the requests without a response. */
  readonly unanswered: LinkedList<number>
  notedAtMs: number | undefined
}

const responses = new WeakMap<Keyspace, Responses>()
const create = (): Responses => ({ unanswered: new LinkedList(), notedAtMs: undefined })

/** Records the start of a request. Remove it when it settles. */
export function trackRequest(client: Keyspace): { remove(): void } {
  const { unanswered } = responses.getOrInsertComputed(client, create)
  return unanswered.add(getRunningClock(client.clock).now())
}

/** Records that the cluster has responded to a program's call, which extends the limits on silence. */
export function noteResponse(client: Keyspace): void {
  responses.getOrInsertComputed(client, create).notedAtMs = getRunningClock(client.clock).now()
}

/** Returns the time of the last {@link noteResponse}. */
export function findLastResponseMs(client: Keyspace): number | undefined {
  return responses.get(client)?.notedAtMs
}

/**
 * Returns why the cluster does not respond, or undefined if it does.
 *
 * @param minMs how long a request must have been without a response to count, in milliseconds.
 */
export function findOutage(client: Keyspace, minMs: number): Error | undefined {
  if (client.connectionError !== undefined) return client.connectionError
  const latestMs = getRunningClock(client.clock).now() - minMs
  const oldestMs = responses.get(client)?.unanswered.first
  if (oldestMs === undefined || oldestMs > latestMs) return undefined
  return new ConclaveError(
    'unavailable',
    'No member of the cluster responded. Check the endpoints and the health of the cluster.',
  )
}
