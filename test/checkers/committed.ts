/**
 * The committed entries of a run, one record for each index, in log order.
 *
 * A record is made when the first member applies the entry. The Raft and agreement checkers check
 * that the other members apply the same entry with the same result.
 */

import type { Command } from '../../client/wire/generated/command.js'
import type { ConfigChange } from '../../client/wire/generated/raft.js'
import type { ApplyResult } from '../../server/state/applied.js'

/** A committed entry with the result of its first application. */
export interface CommittedEntry {
  /** Log index. The first record follows the initial snapshot, and there are no gaps. */
  readonly index: number
  readonly term: number
  /** Undefined for the empty entry of a new leader and for membership changes. */
  readonly command: Command | undefined
  /** A membership change. It has no steps if the entry leaves a joint configuration. */
  readonly change: ConfigChange | undefined
  /** The result, or undefined if the entry has none. */
  readonly result: ApplyResult | undefined
  /**
   * Whether the member that applied the entry first was over its quota. Such a member applies the
   * command, but `result` is an error.
   */
  readonly overQuota: boolean
  /**
   * True time at which a member first started to apply it, in milliseconds. The calls of a batch
   * take effect one by one between this time and `atMs`.
   */
  readonly startedAtMs: number
  /** True time at which the first application ended, in milliseconds. */
  readonly atMs: number
  /** Name of the member that applied it first. */
  readonly member: string
  /**
   * For a call in a pipeline batch: the call's position in the session. `index` is that of the
   * batch.
   */
  readonly session?: SessionPosition
}

/** A position in a pipeline session. */
export interface SessionPosition {
  /** Id of the session's lease. */
  readonly id: bigint
  /**
   * Log index of the lease's grant. It identifies the session, because a lease id can be granted
   * again.
   */
  readonly grantedIndex: number
  readonly sequence: number
}
