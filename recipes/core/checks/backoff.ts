/** Backoff options, which have the same names in all recipes and in the client. */

import { type BackoffBounds, checkPositive, invalidArgument } from '../../../client/internal.js'

/** Bounds on a retry delay that doubles with each failure. */
export interface BackoffOptions {
  /** First delay, in milliseconds. */
  readonly backoffMinMs?: number | undefined
  /** Longest delay, in milliseconds. */
  readonly backoffMaxMs?: number | undefined
}

/**
 * Fills in missing options. If only one bound is given and it contradicts the default of the other,
 * that default is adjusted.
 *
 * @param path prefix of the option names in error messages, such as `ejection.`.
 * @throws {ConclaveError} `invalid-argument`.
 */
export function resolveBackoff(
  { backoffMinMs, backoffMaxMs }: BackoffOptions,
  defaults: BackoffBounds,
  path = '',
): BackoffBounds {
  if (backoffMinMs !== undefined) checkPositive(backoffMinMs, `${path}backoffMinMs`)
  if (backoffMaxMs !== undefined) checkPositive(backoffMaxMs, `${path}backoffMaxMs`)
  const minMs = backoffMinMs ?? Math.min(defaults.minMs, backoffMaxMs ?? defaults.minMs)
  const maxMs = backoffMaxMs ?? Math.max(defaults.maxMs, minMs)
  if (minMs <= maxMs) return { minMs, maxMs }
  throw invalidArgument(
    `${path}backoffMinMs must not exceed ${path}backoffMaxMs: ${minMs} is greater than ${maxMs}.`,
  )
}
