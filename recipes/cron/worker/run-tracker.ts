/** Starts runs on a node and tracks them until they end. */

import { ConclaveError, type Keyspace } from '../../../client/index.js'
import type { Session } from '../../session/session.js'
import { pruneHistory } from '../store/history.js'
import { laneName } from '../store/keys.js'
import type { OpenRunRecord } from '../store/records.js'
import type { ClaimContext } from './claim-context.js'
import type { CronReporter } from './cron-reporter.js'
import type { RunResult } from './end-run.js'
import { Run } from './run.js'
import type { JobHandler } from './run-context.js'
import type { LaneView, Step } from './step.js'

/** Options for a {@link RunTracker}. */
export interface RunTrackerOptions {
  readonly handlers: ReadonlyMap<string, JobHandler>
  readonly reports: CronReporter
  /**
   * Called when a run has ended. `revision` is that of the transaction that recorded the end; 0 if
   * the end could not be recorded.
   */
  readonly onEnd: (run: Run, revision: number) => void
}

/** Number of ended runs of a job after which a node prunes the job's history. */
const RUNS_PER_PRUNE = 8

/** The active runs of one node. */
export class RunTracker {
  readonly #client: Keyspace
  readonly #options: RunTrackerOptions
  /** Keyed by fencing token. */
  readonly #runs = new Map<number, Run>()
  /** Number of ended runs by job. */
  readonly #endedRunCounts = new Map<string, number>()

  constructor(client: Keyspace, options: RunTrackerOptions) {
    this.#client = client
    this.#options = options
  }

  /** Active runs. */
  get runs(): readonly Run[] {
    return [...this.#runs.values()]
  }

  /** Whether the end of a run in this lane is being written. */
  isEndingIn(lane: string): boolean {
    return this.runs.some((run) => run.isEnding && run.isIn(lane))
  }

  /** Starts a claimed run. Does nothing if the node lacks its handler. */
  startRun(
    context: ClaimContext,
    session: Session,
    open: OpenRunRecord,
    fencingToken: number,
  ): void {
    const { reports, handlers } = this.#options
    const job = context.index.jobs.get(open.job)?.value
    const handler = handlers.get(job?.handler ?? open.job)
    if (job === undefined || handler === undefined) return
    const { lane, run, scheduledMs, attempt } = open
    reports.events.emit('started', { job: open.job, lane, run, scheduledMs, attempt, fencingToken })
    const onError = (error: unknown) => reports.reportError(error)
    const startedRun = new Run(context, { session, job, open, fencingToken, handler, onError })
    this.#runs.set(fencingToken, startedRun)
    void startedRun.done.then((end) => this.#handleRunEnd(context, startedRun, end))
  }

  /**
   * Updates the runs of a lane: stops those that are lost or replaced, and starts those that this
   * node has claimed but not started, because the response to the claim was lost.
   */
  syncLane(context: ClaimContext, session: Session, view: LaneView, wallMs: number): void {
    const name = laneName(view.id)
    const replacements = view.openRuns.filter(
      ({ value }) =>
        value.phase === 'waiting' && value.overlap === 'cancelOther' && value.dueMs <= wallMs,
    )
    for (const run of this.runs.filter((one) => one.isIn(name) && !one.isEnding)) {
      const { open, fencingToken } = run
      if (view.markers.get(open.run)?.createRevision !== fencingToken) run.lose('deleted')
      else if (replacements.some(({ modRevision }) => modRevision > fencingToken))
        run.stop('cancelled', createReplacedError(open))
    }
    for (const [run, { lease, createRevision }] of view.markers) {
      if (lease !== session.id || this.#runs.has(createRevision)) continue
      const open = view.openRuns.find(({ value }) => value.run === run)
      if (open !== undefined) this.startRun(context, session, open.value, createRevision)
    }
  }

  /** Aborts all runs. */
  stopAll(): void {
    const error = new ConclaveError('cancelled', 'The Cron was closed.')
    for (const run of this.#runs.values()) run.stop('aborted', error)
  }

  #handleRunEnd(
    { keys, index }: ClaimContext,
    run: Run,
    { record, retryAtMs, revision }: RunResult,
  ): void {
    const { reports, onEnd } = this.#options
    this.#runs.delete(run.fencingToken)
    reports.reportRunEnd(record, retryAtMs)
    onEnd(run, revision)
    this.#pruneIfDue({ keys, index }, record.job)
  }

  /** Counts the runs that a committed step has ended, so that their jobs' history gets pruned. */
  handleStep(context: ClaimContext, { ends }: Step): void {
    for (const { open, outcome } of ends)
      if (outcome !== undefined) this.#pruneIfDue(context, open.value.job)
  }

  /**
   * Counts an ended run of a job, and prunes the job's history after every {@link RUNS_PER_PRUNE}
   * runs.
   */
  #pruneIfDue({ keys, index }: Pick<ClaimContext, 'keys' | 'index'>, name: string): void {
    const count = this.#endedRunCounts.get(name) ?? 0
    this.#endedRunCounts.set(name, count + 1)
    const job = index.jobs.get(name)?.value
    // If this fails, the next call deletes what is left.
    if (job !== undefined && count % RUNS_PER_PRUNE === 0)
      pruneHistory(this.#client, keys, job).catch(() => {})
  }
}

function createReplacedError({ job, run }: OpenRunRecord): ConclaveError {
  return new ConclaveError('cancelled', `A later run of the job '${job}' replaced run ${run}.`)
}
