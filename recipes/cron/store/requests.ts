/** Repeats a write whose outcome is unknown, within the time limit of its call. */

import type { Keyspace, RequestOptions } from '../../../client/index.js'
import {
  getRunningClock,
  pickRequestOptions,
  sleep,
  withTimeLeft,
} from '../../../client/internal.js'
import { isOutcomeUnknown } from '../../core/errors.js'

const ATTEMPTS_MAX = 10
const RETRY_MS = 100

/**
 * Calls `write` again while its outcome is unknown, until the time limit of the call has passed.
 *
 * @param write must be safe to repeat. It gets the options for its requests.
 * @throws {ConclaveError} `outcome-unknown` if the cluster does not respond again in time.
 */
export async function retryUnknownOutcome<T>(
  client: Keyspace,
  options: RequestOptions,
  write: (request: RequestOptions, isRetry: boolean) => Promise<T>,
): Promise<T> {
  const clock = getRunningClock(client.clock)
  const { timeoutMs = Number.POSITIVE_INFINITY } = client
  const endMs = clock.now() + (options.timeoutMs ?? timeoutMs)
  let request = withTimeLeft(client.clock, pickRequestOptions(options))
  let unknown: unknown
  for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
    try {
      return await write(request, attempt > 1)
    } catch (error) {
      if (!isOutcomeUnknown(error)) throw unknown ?? error
      unknown = error
    }
    if (endMs - clock.now() <= RETRY_MS) break
    await sleep(client.clock, RETRY_MS, options.signal)
    const leftMs = Math.floor(endMs - clock.now())
    if (leftMs <= 0 || options.signal?.aborted) break
    if (Number.isFinite(leftMs))
      request = withTimeLeft(client.clock, { ...request, timeoutMs: leftMs })
  }
  throw unknown
}
