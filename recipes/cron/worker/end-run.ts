/**
 * Records the end of a run in one transaction, provided that its marker still exists. The marker is
 * a key with the lease of the node that executes the run.
 *
 * The transaction deletes the marker, writes the history and creates the runs that are chained to
 * this one. It is retried until the cluster responds or the session is lost. Until then, the marker
 * remains, so other nodes treat the run as active.
 */

import { compare, type Op, op, type TxnResult } from '../../../client/index.js'
import { isOutcomeUnknown } from '../../errors.js'
import { pause } from '../../retry/pause.js'
import { backOffMs, DEFAULTS, type JobRecord } from '../store/job.js'
import type { OpenRunRecord, PauseRecord, RunOutcome, RunRecord } from '../store/records.js'
import { createHistoryOps } from './claim.js'
import type { ClaimContext } from './claim-context.js'
import type { RunOptions } from './run-options.js'

/** Result of a handler. */
export interface HandlerResult {
  readonly outcome: RunOutcome
  readonly startedMs: number
  readonly error?: string
  readonly log?: string
  readonly progress?: unknown
}

/** Result of a run. */
export interface RunResult {
  readonly record: RunRecord
  /** When the run is retried, in milliseconds since 1970. */
  readonly retryAtMs?: number
  /** Revision of the transaction; 0 if the end could not be recorded. */
  readonly revision: number
}

const RETRY_DELAY_MS_MIN = 100
const RETRY_DELAY_MS_MAX = 5_000
const FOREVER = Number.POSITIVE_INFINITY

/** Records the end of a run. Never rejects. */
export async function endRun(
  context: ClaimContext,
  options: RunOptions,
  end: HandlerResult,
): Promise<RunResult> {
  const { session, job, open } = options
  const { client } = session
  const record = createRunRecord(context, options, end, client.clock.wall())
  const lost: RunResult = { record: { ...record, outcome: 'lost' }, revision: 0 }
  if (end.outcome === 'lost') return lost
  const retry = createRetry(job, open, record, client.random.next())
  const ops = retry === undefined ? createFinalOps(context, job, record) : []
  const write =
    retry === undefined
      ? op.delete(context.keys.openRun(open, open.run))
      : op.put(context.keys.openRun(open, open.run), JSON.stringify(retry))
  const result = retry === undefined ? { record } : { record, retryAtMs: retry.dueMs }
  let inDoubt = false
  for (
    let pauseMs = RETRY_DELAY_MS_MIN;
    session.alive;
    pauseMs = Math.min(2 * pauseMs, RETRY_DELAY_MS_MAX)
  ) {
    try {
      const { succeeded, revision } = await commit(context, options, [write, ...ops])
      if (succeeded) return { ...result, revision }
      const deletion = await deleteRemovedRun(context, options)
      if (deletion.succeeded) return { record, revision: deletion.revision }
      // The marker is gone. If an earlier request had an unknown outcome, that request deleted it;
      // otherwise the run was lost.
      return inDoubt ? { ...result, revision } : lost
    } catch (error) {
      if (isOutcomeUnknown(error)) inDoubt = true
      else options.onError(error)
    }
    await pause(client, pauseMs, session.signal)
  }
  return lost
}

function commit(
  { keys }: ClaimContext,
  { session, open, fencingToken }: RunOptions,
  ops: readonly Op[],
): Promise<TxnResult> {
  const marker = keys.marker(open, open.run)
  return session.client
    .txn()
    .if(compare(marker).createRevision('=', fencingToken), compare(keys.job(open.job)).exists())
    .then(op.delete(marker), ...ops)
    .commit()
}

/** Deletes the marker of a run whose job was removed. */
function deleteRemovedRun(
  { keys }: ClaimContext,
  { session, open, fencingToken }: RunOptions,
): Promise<TxnResult> {
  const marker = keys.marker(open, open.run)
  return session.client
    .txn()
    .if(compare(marker).createRevision('=', fencingToken))
    .then(op.delete(marker), op.delete(keys.openRun(open, open.run)))
    .commit()
}

function createRunRecord(
  { node }: ClaimContext,
  { open, fencingToken }: RunOptions,
  end: HandlerResult,
  endedMs: number,
): RunRecord {
  const { job, lane, run, scheduledMs, cause, attempt } = open
  return { job, lane, run, scheduledMs, cause, attempt, ...end, endedMs, node, fencingToken }
}

/** Returns the record of the next attempt, if there is one. */
function createRetry(
  { retry, recover }: JobRecord,
  open: OpenRunRecord,
  { outcome, endedMs, error }: RunRecord,
  random: number,
): OpenRunRecord | undefined {
  const { node: _node, startedMs: _startedMs, ...rest } = open
  const next = { ...rest, phase: 'waiting', attempt: open.attempt + 1 } as const
  if (outcome === 'aborted' && recover === 'rerun')
    return { ...next, dueMs: endedMs, losses: open.losses + 1 }
  const failures = open.attempt - open.losses
  if (retry === undefined || failures >= (retry.attempts ?? FOREVER)) return undefined
  if (outcome !== 'failure' && outcome !== 'timeout') return undefined
  const pauseMs = Math.round(backOffMs(retry, failures + 1) * (0.5 + random / 2))
  return { ...next, dueMs: endedMs + pauseMs, ...(error !== undefined && { error }) }
}

/**
 * Returns the operations that store the result of a run that is not retried, and pause its job if
 * `pauseOnFailure` requires it.
 */
function createFinalOps(context: ClaimContext, job: JobRecord, record: RunRecord): Op[] {
  const ops = createHistoryOps(context, job.historyMax ?? DEFAULTS.historyMax, record)
  const { outcome, endedMs: atMs, run, error = outcome } = record
  const isFailure = outcome === 'failure' || outcome === 'timeout'
  if (job.pauseOnFailure !== true || !isFailure) return ops
  const paused: PauseRecord = {
    paused: true,
    note: `Run ${run} failed: ${error}`,
    by: record.node,
    atMs,
  }
  return [...ops, op.put(context.keys.pause(job.name), JSON.stringify(paused))]
}
