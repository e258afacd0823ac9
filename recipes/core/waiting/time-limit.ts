/** Limits the wait for work that cannot be aborted. The work continues in the background. */

import type { Keyspace, Timer } from '../../../client/index.js'
import { getRunningClock } from '../../../client/internal.js'
import { withOutcomeUnknown } from '../errors.js'
import { onAbort } from '../retry/abort.js'

/** Interval at which closing checks a condition that no event announces, in milliseconds. */
export const CHECK_INTERVAL_MS = 50

/** Maximum time that one step of closing waits for a response, in milliseconds. */
export const CLOSE_TIMEOUT_MS = 3_000

/**
 * Awaits work for at most `ms` milliseconds, and returns whether it has finished in time.
 *
 * @param from signal whose abort starts the time limit. Default: the limit starts now.
 */
export function waitAtMost(
  { clock }: Pick<Keyspace, 'clock'>,
  work: Promise<unknown>,
  ms: number,
  from?: AbortSignal,
): Promise<boolean> {
  return new Promise((resolve, reject) => {
    let timer: Timer | undefined
    const start = () => {
      timer = clock.after(ms, () => resolve(false))
    }
    if (from === undefined) start()
    const removeListener = from && onAbort(from, start)
    const finish = () => {
      removeListener?.()
      timer?.cancel()
      resolve(true)
    }
    work.then(finish, (error) => {
      reject(error)
      finish()
    })
  })
}

/** Like {@link waitAtMost}, but time in which the event loop is blocked does not count. */
export function waitForCluster(
  client: Keyspace,
  work: Promise<unknown>,
  ms: number,
  from?: AbortSignal,
): Promise<boolean> {
  return waitAtMost({ clock: getRunningClock(client.clock) }, work, ms, from)
}

/**
 * Waits for a cleanup, but no longer than {@link CLOSE_TIMEOUT_MS}. After that, the cleanup
 * continues in the background as long as the client is open.
 *
 * @param from see {@link waitAtMost}.
 * @returns whether the cleanup has finished.
 * @throws the error that ended the cleanup, if it fails within the limit. It has `outcomeUnknown`,
 *   since the keys are deleted later, or expire.
 */
export function waitWithCloseTimeout(
  client: Keyspace,
  cleanup: Promise<unknown>,
  from?: AbortSignal,
): Promise<boolean> {
  return waitForCluster(client, cleanup, CLOSE_TIMEOUT_MS, from).catch(rethrowInDoubt)
}

function rethrowInDoubt(error: unknown): never {
  throw withOutcomeUnknown(error)
}
