/** Helpers for tests of the client: the error of a promise, and a watcher's events. */

import { ConclaveError, type WatchEvent, type Watcher } from '../../client/index.js'

/**
 * Returns the error with which a promise rejects. @throws if it resolves, or rejects with an error
 * of another class.
 */
export async function expectFailure(
  outcome: Promise<unknown> | (() => unknown),
): Promise<ConclaveError> {
  try {
    await (typeof outcome === 'function' ? outcome() : outcome)
  } catch (error) {
    if (error instanceof ConclaveError) return error
    throw error
  }
  throw new Error('Expected a failure, but the call succeeded')
}

/**
 * Returns the next `count` events of a watcher, or fewer if the watcher ends first. Then closes it.
 */
export async function takeEvents(watcher: Watcher, count: number): Promise<WatchEvent[]> {
  const events: WatchEvent[] = []
  for await (const event of watcher) if (events.push(event) === count) break
  return events
}
