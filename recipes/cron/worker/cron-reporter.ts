/** Reports what a node does, and its problems, as events. Logs problems that have no listener. */

import { ConclaveError, type Keyspace } from '../../../client/index.js'
import type { TypedEvents } from '../../../client/internal.js'
import { type FailureListener, FailureReporter } from '../../core/failure-reporter.js'
import type { LaneId } from '../store/keys.js'
import type { RunOutcome, RunRecord } from '../store/records.js'
import type { CronEvents } from './events.js'
import type { Step } from './step.js'

/** Minimum time between two log lines about the same problem, in milliseconds. */
const LOG_INTERVAL_MS = 60_000
/** Upper bound on the problems that are logged within that time. */
const LOGGED_PROBLEMS_MAX = 20
/** Upper bound on the warnings that {@link CronReporter.warnOnce} logs. */
const WARNINGS_MAX = 100

/** How to log the outcomes that the job's own policy did not ask for. */
const OUTCOME_TEXTS: Partial<Record<RunOutcome, string>> = {
  failure: 'failed',
  timeout: 'timed out',
  aborted: 'was aborted, because its node was closed and drainMs had passed',
  lost: 'was lost with the lease of its node, or its key was deleted',
}

/** Reports for one {@link Cron}. */
export class CronReporter {
  readonly events: TypedEvents<CronEvents>
  /** Receives connection failures and recoveries. */
  readonly listener: FailureListener
  readonly #client: Keyspace
  readonly #group: string
  readonly #failureReporter: FailureReporter
  /** Time of the last log line about each problem, oldest first. */
  readonly #loggedAtMs = new Map<string, number>()
  #overflowedAtMs = Number.NEGATIVE_INFINITY
  readonly #warnings = new Set<string>()

  constructor(client: Keyspace, group: string, events: TypedEvents<CronEvents>) {
    this.events = events
    this.#client = client
    this.#group = group
    this.listener = {
      onFailure: (error) => this.#emit('error', error),
      onRecovered: (event) => this.#emit('reconnected', event),
    }
    this.#failureReporter = new FailureReporter(client, `The cron group '${group}'`, this.listener)
  }

  /** Why the node cannot run its jobs. */
  get problem(): string | undefined {
    return this.#failureReporter.problem
  }

  /** Reports a failure that holds up jobs until a retry after `delayMs`, which may be infinite. */
  reportRetry(error: unknown, delayMs: number): void {
    this.#failureReporter.reportRetry(error, delayMs)
  }

  /** Reports a failure after which the node continues. */
  reportError(error: unknown): void {
    this.#failureReporter.reportSingleFailure(error)
  }

  /** Reports the end of a run or attempt. */
  reportRunEnd(record: RunRecord, retryAtMs?: number): void {
    const { job, run, outcome, error } = record
    const isHeard =
      retryAtMs === undefined
        ? this.#emit('finished', record)
        : this.#emit('retried', { record, retryAtMs })
    const text = OUTCOME_TEXTS[outcome]
    if (isHeard || text === undefined) return
    const reason = error === undefined || outcome === 'aborted' ? '' : `: ${error}`
    const next = retryAtMs === undefined ? '' : ' It will be retried.'
    // The line about a retry must not suppress the line about the last attempt.
    const code = retryAtMs === undefined ? 'job-failed' : 'job-retried'
    const line = `Run ${run} of the job '${job}' ${text}${reason.replace(/\.$/, '')}.${next}`
    this.#logProblem(code, job, line)
  }

  /** Reports a committed step. `started` is emitted elsewhere, when the handler is called. */
  reportStep({ job, lane }: LaneId, { kind, missed, skippedMs, open, ends, state }: Step): void {
    const upToMs = open?.scheduledMs ?? state.lastMs
    if (missed > 0 && !this.#emit('missed', { job, lane, count: missed, upToMs }))
      this.#logProblem(
        'job-missed',
        job,
        `The job '${job}' missed ${missed} of its ticks, because it was paused or no node ran it in time. See the option catchUp, and backfill().`,
      )
    if (skippedMs !== undefined) this.#reportSkipped({ job, lane, scheduledMs: skippedMs })
    if (kind === 'requeue') this.#reportRecovered({ job, lane, run: open!.run, rerun: true })
    for (const { open: ended, outcome } of ends) {
      const { run, scheduledMs } = ended.value
      if (outcome === 'lost') this.#reportRecovered({ job, lane, run, rerun: false })
      if (outcome === undefined) this.#reportSkipped({ job, lane, scheduledMs })
    }
  }

  /** Reports a job that no node can run. */
  reportUnservedJob(job: string, handler: string): void {
    const text = `No node can run the job '${job}': none has both the handler '${handler}' and the tags that the job requires. Call cron.handle('${handler}', ...) on a node in the group, or remove the job.`
    this.#reportJobProblem('job-unserved', job, text)
  }

  /**
   * Reports that the last handled tick of a job is `byMs` in the future. No tick runs before then.
   */
  reportCounterAhead(job: string, byMs: number): void {
    const text = `The job '${job}' will not run for ${Math.ceil(byMs / 1_000)} s: a node whose clock was ahead has already run the ticks for that period. To run them again, remove the job and then put it back.`
    this.#reportJobProblem('job-ahead', job, text)
  }

  /** Reports that more runs follow a job than one transaction can create. */
  reportChainTooWide(job: string, runsMax: number): void {
    const text = `More than ${runsMax} runs follow the job '${job}', and the others do not start. Let some of them follow one of the other followers.`
    this.#reportJobProblem('chain-too-wide', job, text)
  }

  /** Reports that a job was resumed while its group is paused. */
  reportStillPaused(job: string): void {
    const text = `The job '${job}' stays paused, because the whole group is paused. Call resume() without a job to resume the group.`
    this.#logProblem('job-still-paused', job, text)
  }

  /** Reports by how much this node's clock differs from most others; 0 once they agree again. */
  reportClockSkew(node: string, byMs: number): void {
    for (const name of ['clock-skew', 'clockSkew'] as const) this.events.emit(name, { node, byMs })
    const by = `${(Math.abs(byMs) / 1_000).toFixed(1)} s ${byMs > 0 ? 'ahead of' : 'behind'}`
    const text =
      byMs === 0
        ? `The wall clock of node '${node}' agrees with the other nodes again.`
        : `The wall clock of node '${node}' is ${by} most nodes. Check time synchronization (NTP) on its machine.`
    this.#logProblem(byMs === 0 ? 'clock-right' : 'clock-skew', node, text)
  }

  /**
   * Logs a warning, unless it has been logged before.
   *
   * @param subject the first job, or the call, to which it applies.
   */
  warnOnce(warning: string, subject: string): void {
    if (this.#warnings.has(warning) || this.#warnings.size >= WARNINGS_MAX) return
    this.#warnings.add(warning)
    this.#log('cron-warning', `${subject}: ${warning}`)
  }

  #reportSkipped(event: CronEvents['skipped']): void {
    if (this.#emit('skipped', event)) return
    const text = `A run of the job '${event.job}' was skipped, because an earlier run had not ended, or the schedule changed while it waited. See the options overlap and handlerTimeoutMs.`
    this.#logProblem('job-skipped', event.job, text)
  }

  #reportRecovered(event: CronEvents['recovered']): void {
    if (this.#emit('recovered', event)) return
    const { job, run, rerun } = event
    const next = rerun ? 'It starts again.' : 'It does not start again; see the option recover.'
    this.#logProblem('job-lost', job, `Run ${run} of the job '${job}' lost its node. ${next}`)
  }

  #reportJobProblem(code: string, job: string, text: string): void {
    if (this.events.has('error'))
      this.#emit('error', new ConclaveError('failed-precondition', text))
    else this.#logProblem(code, job, text)
  }

  /** Returns whether the event had a listener. */
  #emit<K extends keyof CronEvents>(name: K, event: CronEvents[K]): boolean {
    const isHeard = this.events.has(name)
    this.events.emit(name, event)
    return isHeard
  }

  #logProblem(code: string, subject: string, text: string): void {
    const nowMs = this.#client.clock.now()
    for (const [problem, atMs] of this.#loggedAtMs)
      if (nowMs - atMs >= LOG_INTERVAL_MS) this.#loggedAtMs.delete(problem)
    const problem = `${code} ${subject}`
    if (this.#loggedAtMs.has(problem)) return
    if (this.#loggedAtMs.size < LOGGED_PROBLEMS_MAX) {
      this.#loggedAtMs.set(problem, nowMs)
      this.#log(code, text)
    } else if (nowMs - this.#overflowedAtMs >= LOG_INTERVAL_MS) {
      this.#overflowedAtMs = nowMs
      const limit = `More than ${LOGGED_PROBLEMS_MAX} problems in a minute; the others are not logged.`
      this.#log('too-many-problems', `${limit} Listen to the events of the Cron to see them all.`)
    }
  }

  #log(code: string, text: string): void {
    if (this.#client.closed) return
    this.#client.log?.warn(`Cron group '${this.#group}': ${text}`, { code })
  }
}
