/** Reports applied writes, for metrics and the audit log. */

import type { Command } from '../../client/wire/generated/command.js'
import type { RpcError } from '../../client/wire/status.js'
import type { ApplyResponse } from './applied.js'

/** A command, or a call in a pipeline. Both use the same names for their requests. */
export type WriteRequest = Partial<Omit<Command, 'leaseRevoke'>> & {
  readonly leaseRevoke?: { readonly ID: bigint; readonly leaderTerm?: number } | undefined
}

/** Observes a state machine. It must neither throw nor change the state. */
export interface WriteObserver {
  /**
   * Called after a write has been applied or rejected. Not called for a write that a pipeline
   * repeats.
   *
   * @param username empty without authentication.
   * @param index index of the log entry.
   */
  onWrite(
    request: WriteRequest,
    outcome: ApplyResponse | RpcError,
    username: string,
    index: number,
  ): void
}
