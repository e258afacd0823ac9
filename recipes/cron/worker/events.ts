/** Events that a `Cron` emits. */

import type { TypedEvents } from '../../../client/internal.js'
import type { Recovered } from '../../failure-reporter.js'
import type { LaneId } from '../store/keys.js'
import type { RunRecord } from '../store/records.js'
import type { Step } from './step.js'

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

/** Events of a `Cron`, by name. They report what this node does and detects. */
export interface CronEvents {
  /** A run started on this node. */
  readonly started: StartedRun
  /**
   * A run ended on this node and will not be retried. The outcome is `lost` if this node could not
   * record the end.
   */
  readonly finished: RunRecord
  /** An attempt failed on this node. The run will be retried, perhaps on another node. */
  readonly retried: { readonly record: RunRecord; readonly retryAtMs: number }
  /** This node skipped a tick because an earlier run was still active. */
  readonly skipped: { readonly job: string; readonly lane: string; readonly scheduledMs: number }
  /** This node found ticks that no node ran in time. */
  readonly missed: {
    readonly job: string
    readonly lane: string
    readonly count: number
    readonly upToMs: number
  }
  /** This node found a run whose node is lost. The run was recorded as lost or will start again. */
  readonly recovered: {
    readonly job: string
    readonly lane: string
    readonly run: string
    readonly rerun: boolean
  }
  /** The node was registered, or its session was lost. */
  readonly member: { readonly registered: boolean }
  /** The wall clock of this node stepped forward (positive) or back (negative). */
  readonly clockStepped: { readonly byMs: number }
  /**
   * The wall clock of this node is ahead of most other nodes (positive) or behind them (negative);
   * 0 once it agrees again. Check the time synchronization (NTP) on its machine.
   */
  readonly clockSkew: { readonly node: string; readonly byMs: number }
  /**
   * A failure after which the node continues: the cluster cannot be reached, a record cannot be
   * read, or no node has the handler for a job. Without a listener, the client logs a warning.
   */
  readonly error: unknown
  /** The cluster has responded again after an `error`. */
  readonly reconnected: Recovered
}

/**
 * Emits the events for a committed step, which starts, delays, skips or ends runs. `started` is
 * emitted elsewhere, when the handler is called.
 */
export function emitStepEvents(
  events: TypedEvents<CronEvents>,
  { job, lane }: LaneId,
  { kind, missed, skippedMs, open, ends, state }: Step,
): void {
  const upToMs = open?.scheduledMs ?? state.lastMs
  if (missed > 0) events.emit('missed', { job, lane, count: missed, upToMs })
  if (skippedMs !== undefined) events.emit('skipped', { job, lane, scheduledMs: skippedMs })
  if (kind === 'requeue') events.emit('recovered', { job, lane, run: open!.run, rerun: true })
  for (const { open: ended, outcome } of ends) {
    const { run } = ended.value
    if (outcome === 'lost') events.emit('recovered', { job, lane, run, rerun: false })
  }
}
