/** Reports a node's problems as events. Without a listener, the client logs them. */

import { ConclaveError, type Keyspace } from '../../../client/index.js'
import type { TypedEvents } from '../../../client/internal.js'
import { type FailureListener, FailureReporter } from '../../failure-reporter.js'
import type { RunRecord } from '../store/records.js'
import type { CronEvents } from './events.js'

/** Reports the problems of one {@link Cron}. */
export class CronReporter {
  readonly events: TypedEvents<CronEvents>
  /** Receives connection failures and recoveries. */
  readonly listener: FailureListener
  readonly #failureReporter: FailureReporter
  /** Logs problems that are emitted as events other than `error`. */
  readonly #log: FailureReporter

  constructor(client: Keyspace, group: string, events: TypedEvents<CronEvents>) {
    const emit = <K extends keyof CronEvents>(name: K, event: CronEvents[K]) => {
      events.emit(name, event)
      return events.has(name)
    }
    const label = `The cron group '${group}'`
    this.events = events
    this.listener = {
      onFailure: (error) => emit('error', error),
      onRecovered: (event) => emit('reconnected', event),
    }
    this.#failureReporter = new FailureReporter(client, label, this.listener)
    this.#log = new FailureReporter(client, label)
  }

  /** Reports a failure after which the node continues. */
  reportError(error: unknown): void {
    this.#failureReporter.reportSingleFailure(error)
  }

  /** Reports the end of a run or attempt. Without a listener, a failure is logged. */
  reportRunEnd(record: RunRecord, retryAtMs?: number): void {
    const { job, run, outcome, error = outcome } = record
    const name = retryAtMs === undefined ? 'finished' : 'retried'
    if (retryAtMs === undefined) this.events.emit('finished', record)
    else this.events.emit('retried', { record, retryAtMs })
    if (this.events.has(name) || (outcome !== 'failure' && outcome !== 'timeout')) return
    const next = retryAtMs === undefined ? '' : ' It will be retried.'
    this.#logLine(`job-failed ${job}`, `Run ${run} of the job '${job}' failed: ${error}.${next}`)
  }

  /** Reports a job that no node can run. */
  reportUnservedJob(job: string, handler: string): void {
    const text = `No node can run the job '${job}': none has both the handler '${handler}' and the tags that the job requires. Call cron.handle('${handler}', ...) on a node in the group, or remove the job.`
    this.reportError(new ConclaveError('failed-precondition', text))
  }

  /**
   * Reports that the last handled tick of a job is `byMs` in the future. No tick runs before then.
   */
  reportCounterAhead(job: string, byMs: number): void {
    const text = `The job '${job}' will not run for ${Math.ceil(byMs / 1_000)} s: a node whose clock was ahead has already run the ticks for that period. To run them again, remove the job and then put it back.`
    this.reportError(new ConclaveError('failed-precondition', text))
  }

  /** Reports by how much this node's clock differs from most others; 0 once they agree again. */
  reportClockSkew(node: string, byMs: number): void {
    this.events.emit('clockSkew', { node, byMs })
    const by = `${(Math.abs(byMs) / 1_000).toFixed(1)} s ${byMs > 0 ? 'ahead of' : 'behind'}`
    const text =
      byMs === 0
        ? `The wall clock of node '${node}' agrees with the other nodes again.`
        : `The wall clock of node '${node}' is ${by} most nodes. Check time synchronization (NTP) on its machine.`
    this.#logLine(byMs === 0 ? 'clock-right' : 'clock-skew', text)
  }

  #logLine(code: string, text: string): void {
    this.#log.reportSingleFailure(Object.assign(new Error(text), { code }))
  }
}
