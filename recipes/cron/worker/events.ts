/** Events that a `Cron` emits. */

import type { Reconnected } from '../../../client/index.js'
import type { RunRecord } from '../store/records.js'

/** A run that started on this node. */
export interface StartedRun {
  readonly job: string
  /** Name of the run's lane if each tick runs on several nodes; otherwise empty. */
  readonly lane: string
  readonly run: string
  readonly scheduledMs: number
  readonly attempt: number
  readonly fencingToken: number
}

/**
 * Events of a `Cron`, by name. They report what this node does and detects.
 *
 * Without a listener, the client logs `error`, `clock-skew`, missed and skipped ticks, and runs
 * that failed, were lost or were aborted. It logs each problem of a job at most once a minute, and
 * at most 20 of them a minute.
 */
export interface CronEvents {
  /** A run started on this node. */
  readonly started: StartedRun
  /**
   * A run ended on this node and will not be retried. The outcome is `lost` if this node could not
   * record the end.
   */
  readonly finished: RunRecord
  /** An attempt failed, or `close()` aborted it. The run starts again, perhaps on another node. */
  readonly retried: { readonly record: RunRecord; readonly retryAtMs: number }
  /**
   * This node skipped a run, because of an earlier run or because its schedule has changed.
   *
   * Reports ticks, triggers and chained runs.
   */
  readonly skipped: { readonly job: string; readonly lane: string; readonly scheduledMs: number }
  /** This node found ticks that no node ran in time, or a single tick that a pause has dropped. */
  readonly missed: {
    readonly job: string
    readonly lane: string
    readonly count: number
    readonly upToMs: number
  }
  /**
   * This node found a run whose node is lost. The run was recorded as lost or will start again. The
   * end of an outage is `reconnected`.
   */
  readonly recovered: {
    readonly job: string
    readonly lane: string
    readonly run: string
    readonly rerun: boolean
  }
  /** The node was registered, or its session was lost. */
  readonly member: { readonly registered: boolean }
  /** The wall clock of this node stepped forward (positive) or back (negative). */
  readonly 'clock-stepped': { readonly byMs: number }
  /**
   * The wall clock of this node is ahead of most other nodes (positive) or behind them (negative);
   * 0 once it agrees again. Check the time synchronization (NTP) on its machine.
   *
   * A standby node compares its clock when it becomes active, before it runs a job.
   *
   * If there are only two nodes, the clock that is ahead counts as wrong, unless they differ by
   * more than ten minutes.
   */
  readonly 'clock-skew': { readonly node: string; readonly byMs: number }
  /**
   * A failure after which the node continues: the cluster cannot be reached, a record cannot be
   * read, or no node has the handler for a job. Without a listener, the client logs a warning.
   */
  readonly error: unknown
  /** The cluster has responded again after an `error`. */
  readonly reconnected: Reconnected
}
