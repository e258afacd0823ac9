/** The time limit for `close()` and `release()` if the cluster does not respond. */

import type { Keyspace, Timer } from '../../../client/index.js'
import { onAbort } from '../retry/abort.js'

/** Maximum time that one step of closing waits for a response, in milliseconds. */
export const CLOSE_TIMEOUT_MS = 3_000

/**
 * Waits for a cleanup, but no longer than {@link CLOSE_TIMEOUT_MS}. After that, the cleanup
 * continues in the background as long as the client is open.
 *
 * @param from signal whose abort starts the time limit. Default: the limit starts now.
 * @returns whether the cleanup has finished.
 * @throws the error that ended the cleanup, if it fails within the limit.
 */
export function waitWithCloseTimeout(
  client: Keyspace,
  cleanup: Promise<unknown>,
  from?: AbortSignal,
): Promise<boolean> {
  return waitAtMost(client, cleanup, CLOSE_TIMEOUT_MS, from)
}

/** Same as {@link waitWithCloseTimeout}, with a time limit in milliseconds. */
export function waitAtMost(
  client: Keyspace,
  cleanup: Promise<unknown>,
  timeoutMs: number,
  from?: AbortSignal,
): Promise<boolean> {
  return new Promise((resolve, reject) => {
    let timer: Timer | undefined
    const startTimer = () => {
      timer = client.clock.after(timeoutMs, () => resolve(false))
    }
    if (from === undefined) startTimer()
    const removeListener = from && onAbort(from, startTimer)
    const finish = () => {
      removeListener?.()
      timer?.cancel()
    }
    cleanup.then(
      () => {
        finish()
        resolve(true)
      },
      (error: unknown) => {
        finish()
        reject(error)
      },
    )
  })
}
