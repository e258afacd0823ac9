/** Reports what a node does, and its problems, as events. Logs problems that have no listener. */

import { ConclaveError } from '../../../client/index.js'
import { formatDate, type TypedEvents } from '../../../client/internal.js'
import type { FailureListener, FailureReporter } from '../../core/failure-reporter.js'
import { LimitedLog } from '../../core/limited-log.js'
import type { Scope } from '../../core/scope/scope.js'
import { DROP_CAUSES, type DroppedTicks } from '../store/dropped-ticks.js'
import type { LaneId } from '../store/keys.js'
import type { RunOutcome, RunRecord } from '../store/records.js'
import type { CronEvents } from './events.js'
import type { Step } from './step.js'

/** Upper bound on the warnings that {@link CronReporter.warnOnce} logs. */
const WARNINGS_MAX = 100

/** How to log the outcomes that the job's own policy did not ask for. */
const OUTCOME_TEXTS: Partial<Record<RunOutcome, string>> = {
  failure: 'failed',
  timeout: 'timed out',
  aborted: 'was aborted, because it was still running when its node closed',
  lost: 'was lost with the lease of its node, or its key was deleted',
}

/** Reports for one {@link Cron}. */
export class CronReporter {
  readonly events: TypedEvents<CronEvents>
  /** Receives connection failures and recoveries. */
  readonly listener: FailureListener
  readonly failures: FailureReporter
  readonly #log: LimitedLog
  readonly #warnings = new Set<string>()

  constructor(
    scope: Scope,
    group: string,
    events: TypedEvents<CronEvents>,
    isClosed: () => boolean,
  ) {
    this.events = events
    const advice = ' Listen to the events of the Cron to see them all.'
    this.#log = new LimitedLog(scope.client, `Cron group '${group}': `, advice)
    this.listener = {
      onFailure: (error) => this.#emit('error', error),
      onRecovered: (event) => this.#emit('reconnected', event),
    }
    this.failures = scope.createReporter(
      'jobs',
      `The cron group '${group}'`,
      isClosed,
      this.listener,
    )
  }

  /** Why the node cannot run its jobs. */
  get problem(): string | undefined {
    return this.failures.problem
  }

  /** Reports a failure that holds up jobs until a retry after `delayMs`, which may be infinite. */
  reportRetry(error: unknown, delayMs: number): void {
    this.failures.reportRetry(error, delayMs)
  }

  /** Reports a failure after which the node continues. */
  reportError(error: unknown): void {
    this.failures.reportSingleFailure(error)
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
    const advice = outcome === 'aborted' ? " To have it repeated, set recover: 'rerun'." : ''
    const next = retryAtMs === undefined ? advice : ' It will be retried.'
    // The line about a retry must not suppress the line about the last attempt.
    const code = retryAtMs === undefined ? 'job-failed' : 'job-retried'
    const line = `Run ${run} of the job '${job}' ${text}${reason.replace(/\.$/, '')}.${next}`
    this.#log.warn(code, job, line)
  }

  /** Reports a committed step. `started` is emitted elsewhere, when the handler is called. */
  reportStep({ job, lane }: LaneId, { kind, missed, drops, open, ends, state }: Step): void {
    const upToMs = open?.scheduledMs ?? state.lastMs
    const isMissHeard = missed > 0 && this.#emit('missed', { job, lane, count: missed, upToMs })
    for (const drop of drops) {
      const isHeard =
        missed > 0 && DROP_CAUSES[drop.cause].outcome === 'missed'
          ? isMissHeard
          : this.#emit('skipped', { job, lane, scheduledMs: drop.fromMs })
      if (!isHeard) this.#logDrop(job, drop)
    }
    if (kind === 'requeue') this.#reportRecovered({ job, lane, run: open!.run, rerun: true })
    for (const { open: ended, outcome } of ends)
      if (outcome === 'lost')
        this.#reportRecovered({ job, lane, run: ended.value.run, rerun: false })
  }

  /** Reports a job that no node can run. */
  reportUnservedJob(job: string, handler: string): void {
    const text = `No node can run the job '${job}': none has both the handler '${handler}' and the tags that the job requires. Declare or handle it on a node in the group. If it is obsolete, remove it with 'conclave cron rm'.`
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
    this.#log.warn('job-still-paused', job, text)
  }

  /** Reports by how much this node's clock differs from most others; 0 once they agree again. */
  reportClockSkew(node: string, byMs: number): void {
    this.events.emit('clock-skew', { node, byMs })
    const by = `${(Math.abs(byMs) / 1_000).toFixed(1)} s ${byMs > 0 ? 'ahead of' : 'behind'}`
    const text =
      byMs === 0
        ? `The wall clock of node '${node}' agrees with the other nodes again.`
        : `The wall clock of node '${node}' is ${by} most nodes. Check time synchronization (NTP) on its machine.`
    this.#log.warn(byMs === 0 ? 'clock-right' : 'clock-skew', node, text)
  }

  /**
   * Logs a warning, unless it has been logged before.
   *
   * @param subject the first job, or the call, to which it applies.
   */
  warnOnce(warning: string, subject: string): void {
    if (this.#warnings.has(warning) || this.#warnings.size >= WARNINGS_MAX) return
    this.#warnings.add(warning)
    this.#log.write('cron-warning', `${subject}: ${warning}`)
  }

  #logDrop(job: string, { cause, fromMs, toMs, count }: DroppedTicks): void {
    const { outcome, reason, remedy } = DROP_CAUSES[cause]
    const [first, last] = [fromMs, toMs].map(formatDate)
    const ticks =
      count > 1 ? `${count} of its ticks, from ${first} to ${last}` : `its run of ${first}`
    const text = `The job '${job}' ${outcome} ${ticks}, because ${reason}. ${remedy}`
    this.#log.warn(`job-${outcome}`, job, text)
  }

  #reportRecovered(event: CronEvents['recovered']): void {
    if (this.#emit('recovered', event)) return
    const { job, run, rerun } = event
    const next = rerun ? 'It starts again.' : 'It does not start again; see the option recover.'
    this.#log.warn('job-lost', job, `Run ${run} of the job '${job}' lost its node. ${next}`)
  }

  #reportJobProblem(code: string, job: string, text: string): void {
    if (this.events.has('error'))
      this.#emit('error', new ConclaveError('failed-precondition', text))
    else this.#log.warn(code, job, text)
  }

  /** Returns whether the event had a listener. */
  #emit<K extends keyof CronEvents>(name: K, event: CronEvents[K]): boolean {
    const isHeard = this.events.has(name)
    this.events.emit(name, event)
    return isHeard
  }
}
