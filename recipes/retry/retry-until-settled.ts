/** Retries idempotent requests while the cluster is unavailable. */

import type { Keyspace } from '../../client/index.js'
import { toError } from '../../client/internal.js'
import { isTransient } from '../errors.js'
import { getConnectionReporter } from '../failure-reporter.js'
import { applyJitter, pause } from './pause.js'
import { trackRequest } from './unanswered-requests.js'

/** Upper bounds on the first delay and on all later ones, in milliseconds. */
export interface RetryDelays {
  readonly firstMs: number
  readonly mostMs: number
}

const DEFAULT_RETRY_DELAYS: RetryDelays = { firstMs: 50, mostMs: 1_000 }

/**
 * Retries `run` until it succeeds or fails with an error that is not transient.
 *
 * `run` must be safe to retry after an unknown outcome: a read, or a write with a condition that
 * fails once the write has been applied.
 *
 * @param shouldStop checked after each failure. Must return true eventually.
 * @param signal ends a delay early, to check `shouldStop` again.
 * @param delays between attempts. They double from the first to the maximum. Default: 50 ms to 1 s.
 * @param reporter receives the failures. Default: the client's reporter for outages.
 * @returns the result, or undefined if `shouldStop` returned true.
 */
export async function retryUntilSettled<T>(
  client: Keyspace,
  shouldStop: () => boolean,
  run: () => Promise<T>,
  signal?: AbortSignal,
  { firstMs, mostMs } = DEFAULT_RETRY_DELAYS,
  reporter = getConnectionReporter(client),
): Promise<T | undefined> {
  for (let delayMs = firstMs; ; delayMs = Math.min(2 * delayMs, mostMs)) {
    const startedAtMs = client.clock.now()
    const settle = trackRequest(client)
    try {
      const result = await run()
      reporter.reportRecovery()
      return result
    } catch (error) {
      if (shouldStop()) return undefined
      if (!isTransient(error)) throw error
      reporter.reportFailure(toError(error), startedAtMs)
    } finally {
      settle()
    }
    await pause(client, applyJitter(client, delayMs), signal)
    if (shouldStop()) return undefined
  }
}
