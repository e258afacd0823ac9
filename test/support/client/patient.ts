/**
 * Time limits for tests on real time that are not about these limits. On a busy machine, the
 * processor or the disk can stall a process for longer than the client's default allows.
 */

import { type Client, type ConnectOptions, connect } from '../../../client/index.js'

/** For what must succeed. Half the limit of a test, so that a failure names the call that hung. */
export const PATIENT_MS = 60_000

/** Same as `connect`, but calls wait for {@link PATIENT_MS} by default. */
export function connectPatiently(options: ConnectOptions): Client {
  return connect({ timeoutMs: PATIENT_MS, ...options })
}
