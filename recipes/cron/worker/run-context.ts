/** The object that a job handler receives. */

import type { Compare } from '../../../client/index.js'

/** An active run, as its handler sees it. */
export interface RunContext<Data = unknown> {
  readonly job: string
  /** Name of the run's lane if each tick runs on several nodes; otherwise empty. */
  readonly lane: string
  /** The node that runs the handler. */
  readonly node: string
  /** Scheduled time of the tick, in milliseconds since 1970. */
  readonly scheduledMs: number
  /** Number of this attempt, from 1. Includes attempts whose node was lost. */
  readonly attempt: number
  /**
   * Increases with every run in this lane. Send it with requests to other systems, so that they can
   * reject requests from an older run.
   */
  readonly fencingToken: number
  /** Data passed to `trigger` or, if there is none, the job's data. Its type is not checked. */
  readonly data: Data
  /**
   * Aborts when the run must end: because it is lost, exceeds its time limit, is cancelled or replaced, or
   * because its node is stopped.
   *
   * The last three use a `ConclaveError` with the code `cancelled`, whose `willRunAgain` says whether
   * the run is repeated. With `nodes: 'all'`, only a node of the same name repeats it, so the field is
   * undefined instead of true.
   *
   * If an operator deletes the key of the run, the signal aborts, and the run is recorded as
   * `lost`.
   *
   * If the handler has never read this, its return still counts after an outage or an abort at closing.
   * A spread of this object reads it.
   */
  readonly signal: AbortSignal
  /**
   * Whether this node holds the run. Also checks the lease deadline. A handler that has seen false is
   * treated like one that has read its signal.
   */
  readonly held: boolean
  /** Returns transaction conditions that hold only while this node holds the run. */
  guard(): Compare[]
  /**
   * Publishes the progress of the run, at most once a second. The call never throws.
   *
   * @param value JSON of up to 4096 characters, or undefined for no progress. Any other value is
   *   ignored, with one warning for each handler.
   */
  progress(value: unknown): void
  /** Adds a line to the run's log. The first and the last 4096 characters are kept. */
  log(line: string): void
}

/** Runs a job. If it throws, the run has failed. An `UnrecoverableError` prevents retries. */
export type JobHandler<Data = unknown> = (context: RunContext<Data>) => unknown
