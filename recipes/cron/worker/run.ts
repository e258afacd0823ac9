/**
 * Executes one run: calls the handler, and describes its outcome.
 *
 * A run ends when its handler has returned or is abandoned. Systems that check the fencing token
 * reject the requests of such a handler once a later run has started. A lost run ends after
 * {@link STOP_TIMEOUT_MS} at the latest, and another node records that. Its marker stays until the
 * handler returns or exceeds the job's `handlerTimeoutMs`, if the lease survives. A run whose handler
 * keeps its work (callback.ts) is not lost with its session.
 */

import { type Compare, compare, type Timer } from '../../../client/index.js'
import { type Activity, messageOf } from '../../../client/internal.js'
import {
  Callback,
  type Outcome,
  STOP_TIMEOUT_MS,
  type StopCause,
} from '../../core/callbacks/callback.js'
import { type LossReason, LostError } from '../../core/errors.js'
import { formatFailure, recordFailure } from '../../core/failure-record.js'
import type { Work } from '../../core/session/retained-keys.js'
import type { Session } from '../../core/session/session.js'
import type { JobRecord } from '../store/job.js'
import { spellJob } from '../store/job-names.js'
import { laneName } from '../store/keys.js'
import { noteData, type OpenRunRecord, type RunRecord } from '../store/records.js'
import { digestData } from '../store/repairs.js'
import type { ClaimContext } from './claim-context.js'
import type { JobHandler, RunContext } from './run-context.js'
import { PROGRESS_LENGTH_MAX, RunProgress } from './run-progress.js'
import type { TaskQueue } from './task-queue.js'

/** The outcome of a run that was stopped. */
const OUTCOMES = {
  lost: 'lost',
  timeout: 'timeout',
  replaced: 'cancelled',
  cancelled: 'cancelled',
  closing: 'aborted',
} as const

/** What the runs of a node share. */
export interface RunDependencies {
  readonly context: ClaimContext
  /** For calls into the program. */
  readonly calls: TaskQueue
  /** For requests to the cluster. */
  readonly writes: TaskQueue
  /** Called once, when the handler has returned or was abandoned. */
  onReturn(run: Run): void
}

/** A run that this node has claimed. */
export class Run {
  readonly open: OpenRunRecord
  readonly fencingToken: number
  readonly session: Session
  /**
   * - `claimed`: the handler has not been called yet.
   * - `running`: the handler is active.
   * - `ending`: the handler has returned or was abandoned, and the end is being written.
   * - `ended`: the end has been written.
   */
  phase: 'claimed' | 'running' | 'ending' | 'ended' = 'claimed'
  /** The job as of the start. Undefined if the handler has not been called. */
  job: JobRecord | undefined
  readonly #deps: RunDependencies
  #activity: Activity | undefined
  #log: RunLog | undefined
  #progress: RunProgress | undefined
  #callback: Callback | undefined
  #lossTimer: Timer | undefined
  /** The first cause counts, unless a later one is a loss. */
  #stop: { readonly cause: StopCause; readonly error: Error } | undefined
  #thrown: Outcome['thrown']
  #isLossReported = false
  #startedMs = 0
  #endedMs = 0

  constructor(deps: RunDependencies, session: Session, open: OpenRunRecord, fencingToken: number) {
    this.#deps = deps
    this.session = session
    this.open = open
    this.fencingToken = fencingToken
  }

  /** Undefined if the handler has not been called. */
  get callback(): Callback | undefined {
    return this.#callback
  }

  /** Whether the run has been told to stop, or its session is lost. */
  get isStopped(): boolean {
    return this.#stop !== undefined || !this.session.alive
  }

  get isLost(): boolean {
    return !this.session.alive || this.#stop?.cause === 'lost'
  }

  /** Whether the handler's normal return counts, whatever has stopped the run. */
  get keepsWork(): boolean {
    return this.#callback?.keepsWork ?? false
  }

  /** Whether `Cron.cancel` has stopped it. That gives the handler unlimited time to stop. */
  get isCancelled(): boolean {
    return this.#stop?.cause === 'cancelled'
  }

  /** Calls the handler. */
  start(job: JobRecord, handler: JobHandler, activity?: Activity): void {
    this.#activity = activity
    this.job = job
    this.phase = 'running'
    this.#startedMs = this.session.client.clock.wall()
    const { keys, scope } = this.#deps.context
    const marker = keys.marker(this.open, this.open.run)
    const callback = new Callback(scope, this.session, marker, this.#work, {
      activity,
      timeoutMs: job.handlerTimeoutMs,
      defer: (task) => this.#deps.calls.add(task),
      onStop: (cause, error) => this.#recordStop(cause, error),
    })
    this.#callback = callback
    const context = this.#createRunContext(job)
    callback.start(
      () => handler(context),
      ({ thrown }) => {
        if (this.isLost && !callback.keepsWork) callback.end()
        this.#finish(thrown)
      },
    )
  }

  /** Aborts the handler, or keeps it from being called. */
  stop(cause: StopCause, error: Error): void {
    if (this.#callback === undefined) this.#recordStop(cause, error)
    else if (this.#callback.isRunning) this.#callback.abort(cause, error)
  }

  /** Marks the run as lost: its marker was deleted, or the session was lost. */
  lose(reason: LossReason, cause?: unknown): void {
    if (this.#stop?.cause === 'lost') return
    if (this.phase === 'claimed') this.reportLoss(reason)
    else if (this.phase === 'running') this.#callback!.onForfeit(() => this.reportLoss(reason))
    const finding = this.session.findLossCause(reason)
    this.stop('lost', new LostError(`Run ${this.#name}`, reason, cause, finding))
  }

  /** Reports the loss of the run, once. A later run that terminates it is no loss. */
  reportLoss(reason: LossReason): void {
    if (this.#isLossReported) return
    this.#isLossReported = true
    const { index } = this.#deps.context
    const isEndedByOthers = !index.findLane(this.open)?.openRuns.has(this.open.run)
    if (!this.session.isConfirmed || !isEndedByOthers) this.session.reportLoss(this.#work, reason)
  }

  /** Called when the end has been written or given up. A lost handler may still be active. */
  markEnded(): void {
    this.phase = 'ended'
    if (!this.#callback?.isRunning) this.#callback?.end()
  }

  /** See `Session.isOutageFailure`. */
  get isOutageFailure(): boolean {
    return this.#stop === undefined && this.session.isOutageFailure(this.#thrown?.error)
  }

  /** Describes the attempt, once the handler has returned or was abandoned. */
  createRecord(): RunRecord {
    const { job, lane, run, scheduledMs, cause, attempt } = this.open
    const stopped = this.isLost ? 'lost' : this.#stop && OUTCOMES[this.#stop.cause]
    const reason = this.keepsWork ? undefined : stopped
    const thrown = this.#thrown ?? (reason === 'timeout' && this.#stop)
    const failure = thrown && recordFailure(thrown.error)
    const [log, progress] = [this.#log?.text, this.#progress?.value]
    return {
      job,
      lane,
      run,
      scheduledMs,
      cause,
      attempt,
      outcome: reason ?? (failure ? 'failure' : 'success'),
      startedMs: this.#startedMs,
      endedMs: this.#endedMs,
      node: this.#deps.context.node,
      fencingToken: this.fencingToken,
      ...(failure && { error: formatFailure(failure), failure }),
      ...(reason || failure
        ? noteData(this.open)
        : cause === 'backfill' && { dataDigest: digestData(this.open) }),
      ...(log !== undefined && { log }),
      ...(progress !== undefined && { progress }),
    }
  }

  #recordStop(cause: StopCause, error: Error): void {
    if (this.phase === 'ending' || this.phase === 'ended') return
    if (this.#stop === undefined || cause === 'lost') this.#stop = { cause, error }
    if (cause !== 'lost' || this.phase === 'claimed') return
    const finish = () => this.#deps.calls.add(() => this.#finish())
    this.#callback!.onForfeit(() => {
      this.#lossTimer = this.session.client.clock.after(STOP_TIMEOUT_MS, finish)
    })
  }

  /** Does little, because thousands of handlers may return in one turn of the event loop. */
  #finish(thrown?: Outcome['thrown']): void {
    if (this.phase !== 'running') return
    this.phase = 'ending'
    this.#thrown = thrown
    this.#endedMs = this.session.client.clock.wall()
    this.#lossTimer?.cancel()
    this.#progress?.close()
    if (this.#activity !== undefined) this.#endActivity(this.#activity)
    this.#deps.onReturn(this)
  }

  #endActivity(activity: Activity): void {
    const { outcome, failure, error = outcome } = this.createRecord()
    if (outcome !== 'success')
      this.#callback!.failSpan({ ...(failure ?? { code: outcome }), message: error })
    activity.end(outcome)
  }

  #createRunContext(job: JobRecord): RunContext {
    const { open } = this
    const run = this
    const data = open.data === undefined ? job.data : open.data
    return {
      job: spellJob(job),
      lane: open.lane,
      node: this.#deps.context.node,
      scheduledMs: open.scheduledMs,
      attempt: open.attempt,
      fencingToken: this.fencingToken,
      // A handler that changes its data must not affect later runs.
      data: typeof data === 'object' ? JSON.parse(JSON.stringify(data)) : data,
      get signal() {
        return run.#callback!.signal
      },
      get held() {
        if (run.phase !== 'running') return false
        const { isLost } = run
        if (isLost) run.#callback!.forfeit()
        return !isLost
      },
      guard: () => this.#createGuard(),
      progress: (value) => this.#setProgress(job, value),
      log: (line) => {
        this.#log ??= new RunLog()
        this.#log.add(messageOf(line))
      },
    }
  }

  #setProgress({ name, handler = name }: JobRecord, value: unknown): void {
    const problem = this.#getProgress().set(value)
    if (problem === undefined) return
    this.#deps.context.reports.warnOnce(
      `The handler '${handler}' must pass JSON of at most ${PROGRESS_LENGTH_MAX} characters. Its runs go on, and keep their last valid progress.`,
      `progress() ignored a value of the job '${name}' (${problem})`,
    )
  }

  #getProgress(): RunProgress {
    const { context, writes } = this.#deps
    this.#progress ??= new RunProgress(context.client, writes, {
      key: context.keys.marker(this.open, this.open.run),
      marker: { node: context.node, startedMs: this.#startedMs, by: '' },
      guard: this.#createGuard(),
    })
    if (this.phase !== 'running') this.#progress.close()
    return this.#progress
  }

  get #work(): Work {
    return { kind: 'tick', name: this.#deps.context.keys.path, id: this.open.job }
  }

  get #name(): string {
    return `${laneName(this.open)}/${this.open.run}`
  }

  #createGuard(): Compare[] {
    const key = this.#deps.context.keys.marker(this.open, this.open.run)
    return [compare(key).createRevision('=', this.fencingToken)]
  }
}

/** Maximum length of the beginning and of the end of a log, in characters. */
const PART_LENGTH_MAX = 4_096

/** Keeps the beginning and the end of a run's log. */
class RunLog {
  #head = ''
  #tail = ''
  #length = 0

  /** Adds a line. */
  add(line: string): void {
    const text = `${line}\n`
    this.#length += text.length
    const room = PART_LENGTH_MAX - this.#head.length
    if (this.#tail === '') this.#head += text.slice(0, room)
    const rest = this.#tail === '' ? text.slice(room) : text
    this.#tail = (this.#tail + rest).slice(-PART_LENGTH_MAX)
  }

  /** Returns the log with a note about omitted characters; undefined if it is empty. */
  get text(): string | undefined {
    if (this.#length === 0) return undefined
    const left = this.#length - this.#head.length - this.#tail.length
    if (left <= 0) return this.#head + this.#tail
    return `${this.#head}\n[${left} characters omitted]\n${this.#tail}`
  }
}
