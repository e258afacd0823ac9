/** The retry options that a producer stores with its items. */

import { type BackoffBounds, checkInteger } from '../../../client/internal.js'
import { resolveBackoff } from '../../core/checks/backoff.js'
import { DELAY_MS_MAX } from './delays.js'
import type { RetryTerms } from './records.js'

/** Default bounds on the delay after a failed attempt. */
export const BACKOFF: BackoffBounds = { minMs: 1_000, maxMs: 60_000 }

/**
 * Checks the retry options that can be stored, and returns them; undefined if there are none.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function readRetryTerms({
  attemptsMax,
  backoffMinMs,
  backoffMaxMs,
}: RetryTerms): RetryTerms | undefined {
  if (attemptsMax === undefined && backoffMinMs === undefined && backoffMaxMs === undefined)
    return undefined
  if (attemptsMax !== undefined) checkInteger(attemptsMax, 'attemptsMax', 1)
  resolveBackoff({ backoffMinMs, backoffMaxMs }, BACKOFF)
  const bound = (ms: number | undefined) => ms && Math.min(ms, DELAY_MS_MAX)
  return { attemptsMax, backoffMinMs: bound(backoffMinMs), backoffMaxMs: bound(backoffMaxMs) }
}
