/** The time limit for `close()` and `release()` if the cluster does not respond. */

import type { Keyspace } from '../../../client/index.js'
import { withOutcomeUnknown } from '../errors.js'
import { waitForCluster } from '../waiting/time-limit.js'

/** Maximum time that one step of closing waits for a response, in milliseconds. */
export const CLOSE_TIMEOUT_MS = 3_000

/**
 * Waits for a cleanup, but no longer than {@link CLOSE_TIMEOUT_MS}. After that, the cleanup
 * continues in the background as long as the client is open.
 *
 * @param from signal whose abort starts the time limit. Default: the limit starts now.
 * @returns whether the cleanup has finished.
 * @throws the error that ended the cleanup, if it fails within the limit. It has `outcomeUnknown`,
 *   since the keys are deleted later, or expire.
 */
export function waitWithCloseTimeout(
  client: Keyspace,
  cleanup: Promise<unknown>,
  from?: AbortSignal,
): Promise<boolean> {
  return waitForCluster(client, cleanup, CLOSE_TIMEOUT_MS, from).catch((error) => {
    throw withOutcomeUnknown(error)
  })
}
