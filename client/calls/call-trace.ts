/** Traces of calls for diagnostics channels. */

import type { Intent } from '../errors.js'

/**
 * Trace of a call, published on `tracing:conclave:call:*`. All events for a call share one object.
 *
 * A call and its retries have a single trace. `endpoint`, `tries` and `transport` are final at
 * `asyncEnd`. The trace of a stream, such as `kv.stream`, lasts until its end.
 *
 * Requests that caches and recipes send are traced too. Connection setup, token requests, health
 * checks and the pipeline's lease are not. No messages are created for a channel without
 * subscribers.
 *
 * @example
 * import { subscribe } from 'node:diagnostics_channel'
 *
 * subscribe('tracing:conclave:call:asyncEnd', (message) => {
 *   const { method, endpoint, tries, error } = message as CallTrace
 *   if (error !== undefined || tries > 1) console.log(method, endpoint, tries, error)
 * })
 */
export interface CallTrace {
  /** Service and method, such as `KV/Put`. */
  readonly method: string
  /** `read` if the call can safely be retried, otherwise `write`. */
  readonly intent: Intent
  /**
   * How the call was sent: as its own request, together with other calls on the pipeline, or as a
   * stream. Does not change after the event `asyncStart`.
   */
  transport: 'unary' | 'pipeline' | 'stream'
  /** Last endpoint used; undefined before the first attempt. */
  endpoint: string | undefined
  /** Number of attempts. For a stream, the number of times it was opened. */
  tries: number
  /**
   * Response, available from the event `asyncStart` on. Do not modify it. Undefined for streams and
   * keep-alives.
   */
  result?: unknown
  /** The `ConclaveError` of a failed call. */
  error?: unknown
}
