/** Options that every request accepts, and their names. */

import type { Metadata } from '../host/transport.js'
import type { Known } from './known-names.js'

/** Options that every request accepts. */
export interface RequestOptions {
  /**
   * Aborts the request with `cancelled`, or `deadline-exceeded` for `AbortSignal.timeout()`. An
   * aborted write may have been applied (`outcomeUnknown`).
   */
  readonly signal?: AbortSignal | undefined
  /** Time limit for the whole call, including retries, in milliseconds. Default: the client's `timeoutMs`. */
  readonly timeoutMs?: number | undefined
  /** Additional metadata (gRPC headers). */
  readonly metadata?: Metadata | undefined
  /**
   * Whether a member that has no leader must reject the request at once with `no-leader`, so that
   * another member is tried, instead of waiting for a leader. Default: the client's
   * `requireLeader`.
   */
  readonly requireLeader?: boolean | undefined
}

/** Names of {@link RequestOptions}. */
export const REQUEST_NAMES: Known<keyof RequestOptions> = Object.freeze({
  signal: true,
  timeoutMs: true,
  metadata: true,
  requireLeader: true,
})

/** Names of the options for operations that wait, such as acquiring a lock. */
export const WAIT_NAMES: Known<'signal' | 'timeoutMs'> = Object.freeze({
  signal: true,
  timeoutMs: true,
})
