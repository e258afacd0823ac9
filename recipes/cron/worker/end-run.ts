/**
 * Records the end of a run in one transaction, provided that its marker still exists. The marker is
 * a key with the lease of the node that executes the run.
 *
 * The transaction deletes the marker, writes the history and creates the runs that are chained to
 * this one. It is retried until the cluster responds or the session is lost; for a success, as long as
 * the lease is renewed. Until then, the marker remains, so other nodes treat the run as active.
 */

import { compare, type Op, op } from '../../../client/index.js'
import { computeBackoffMs, sleep } from '../../../client/internal.js'
import { nestOps } from '../../core/commits/nest-ops.js'
import { hasCode, isOutcomeUnknown } from '../../core/errors.js'
import { markHidden } from '../../core/stored-secrets.js'
import { isUnrecoverable } from '../../queue/errors.js'
import { openRunCodec } from '../store/codecs.js'
import { DEFAULTS, getAttemptsMax, type JobRecord } from '../store/job.js'
import { isRepeatedAfterLoss } from '../store/lost-runs.js'
import { createPauseRecord } from '../store/pause-record.js'
import { isSharedLane } from '../store/placement.js'
import type { OpenRunRecord, RunRecord } from '../store/records.js'
import { createHistoryOps } from './claim.js'
import type { ClaimContext } from './claim-context.js'
import type { Run } from './run.js'

/** Result of a run. */
export interface RunResult {
  readonly record: RunRecord
  /** When the run is retried, in milliseconds since 1970. */
  readonly retryAtMs?: number
}

const COMMIT_BACKOFF = { minMs: 100, maxMs: 5_000 }

/** Records the end of a run. Never rejects. */
export async function endRun(context: ClaimContext, run: Run, job: JobRecord): Promise<RunResult> {
  const record = run.createRecord()
  if (record.outcome === 'lost') return { record }
  const key = context.keys.openRun(run.open, run.open.run)
  const retry =
    createRerun(job, run, record) ??
    createRetry(job, run.open, record, context.client.random.next())
  const result = await commitEnd(context, run, () =>
    retry === undefined
      ? [op.delete(key), ...createFinalOps(context, job, record)]
      : [createReturnOp(key, run, retry)],
  )
  if (result === 'lost') return { record: { ...record, outcome: 'lost' } }
  return result === 'written' && retry ? { record, retryAtMs: retry.dueMs } : { record }
}

/** Makes a run whose handler has not been called wait for another node. Never rejects. */
export async function releaseRun(context: ClaimContext, run: Run): Promise<undefined> {
  const key = context.keys.openRun(run.open, run.open.run)
  await commitEnd(context, run, () => [createReturnOp(key, run, toWaitingRun(run.open))])
  return undefined
}

/** Makes a run wait again. Since the claim, only a cancellation can have changed its record. */
function createReturnOp(key: string, { fencingToken }: Run, waiting: OpenRunRecord): Op {
  return op.txn({
    compare: [compare(key).modRevision('>', fencingToken)],
    success: [op.put(key, openRunCodec.encode({ ...waiting, isCancelled: true }))],
    failure: [op.put(key, openRunCodec.encode(waiting))],
  })
}

/** Deletes the marker and applies the operations or, if the job was removed, deletes the run. */
async function commitEnd(
  { client, keys, reports }: ClaimContext,
  { session, open, fencingToken, keepsWork }: Run,
  createOps: () => Op[],
): Promise<'written' | 'removed' | 'lost'> {
  const marker = keys.marker(open, open.run)
  const isHeld = compare(marker).createRevision('=', fencingToken)
  const job = compare(keys.job(open.job))
  // A job that was created after the claim only shares its name with the removed one.
  const hasJob = [job.exists(), job.createRevision('<', fencingToken)]
  let inDoubt = false
  const ended = keepsWork ? session.renewalEnded : session.signal
  for (let retries = 0; session.alive || !ended.aborted; retries++) {
    try {
      const end = await client
        .txn()
        .if(isHeld, ...hasJob)
        .then(op.delete(marker), ...nestOps(createOps()))
        .commit()
      if (end.succeeded) return 'written'
      const deletion = await client
        .txn()
        .if(isHeld)
        .then(op.delete(marker), op.delete(keys.openRun(open, open.run)))
        .commit()
      if (deletion.succeeded) return 'removed'
      // The marker is gone. If an earlier request had an unknown outcome, that request deleted it;
      // otherwise the run was lost.
      if (!inDoubt) return 'lost'
      // Unless the lease still exists, the marker may also have expired.
      if (!session.isConfirmed) await client.lease.timeToLive(session.id)
      return 'written'
    } catch (error) {
      if (hasCode(error, 'lease-not-found')) break
      if (isOutcomeUnknown(error)) inDoubt = true
      else reports.reportRetry(error, computeBackoffMs(COMMIT_BACKOFF, retries))
    }
    await sleep(client.clock, computeBackoffMs(COMMIT_BACKOFF, retries), ended)
  }
  return 'lost'
}

/** Applies `recover: 'rerun'` to an attempt that an outage has made fail. */
function createRerun(job: JobRecord, run: Run, { endedMs }: RunRecord) {
  const { attempt, losses } = run.open
  if (!run.isOutageFailure || !isRepeatedAfterLoss(job, run.open)) return undefined
  return { ...toWaitingRun(run.open), attempt: attempt + 1, losses: losses + 1, dueMs: endedMs }
}

/**
 * Whether a run that its closing node has aborted starts again, by all that the node knows now.
 * Undefined if that depends on whether a node comes to serve its lane.
 */
export function willRunAgain({ index }: ClaimContext, run: Run): boolean | undefined {
  const [{ open, job }, stored] = [run, index.jobs.get(run.open.job)]
  if (job === undefined || stored === undefined || stored.createRevision > run.fencingToken)
    return false
  const record = index.findLane(open)?.openRuns.get(open.run)
  if (record?.value.isCancelled) return false
  const isRepeated = run.isLost
    ? record !== undefined && isRepeatedAfterLoss(stored.value, open)
    : isRepeatedAfterClose(job)
  const isTaken = isSharedLane(stored.value, open.lane)
  return isRepeated && !isTaken ? undefined : isRepeated
}

function isRepeatedAfterClose(job: JobRecord): boolean {
  return job.recover === 'rerun' || getAttemptsMax(job) > 1
}

/** Returns the record of the next attempt, if there is one. */
function createRetry(
  job: JobRecord,
  open: OpenRunRecord,
  { outcome, node, startedMs, endedMs, fencingToken, error, failure, log }: RunRecord,
  draw: number,
): OpenRunRecord | undefined {
  // Closing a node is not a failure of the run, so the same attempt starts again.
  if (outcome === 'aborted' && isRepeatedAfterClose(job))
    return { ...toWaitingRun(open), dueMs: endedMs, scheduleSetMs: undefined }
  const failures = open.attempt - open.losses
  if (failures >= getAttemptsMax(job)) return undefined
  if (outcome !== 'failure' && outcome !== 'timeout') return undefined
  if (isUnrecoverable(failure)) return undefined
  const minMs = job.backoffMinMs ?? DEFAULTS.backoffMinMs
  const bounds = { minMs, maxMs: job.backoffMaxMs ?? Math.max(DEFAULTS.backoffMaxMs, minMs) }
  const delayMs = computeBackoffMs(bounds, failures - 1, 'half', { next: () => draw })
  const dueMs = endedMs + Math.round(delayMs)
  const next = { ...toWaitingRun(open), attempt: open.attempt + 1, dueMs }
  const ended = { node, startedMs, endedMs, fencingToken }
  return { ...next, ...(error !== undefined && { error }), failure, log, ended }
}

/** A run that has been claimed once is no longer skipped because of another run. */
function toWaitingRun({ node: _node, startedMs: _ms, ...open }: OpenRunRecord): OpenRunRecord {
  return {
    ...open,
    phase: 'waiting',
    overlap: open.overlap === 'skip' ? 'buffer-all' : open.overlap,
  }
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
  const note = `Run ${run} failed: ${error}`
  const change = { paused: true, note, by: record.node, atMs, isAfterFailure: true } as const
  const [before] = context.index.pausesFor(job.name)
  const key = context.keys.pause(job.name)
  const put = op.put(key, JSON.stringify(markHidden(createPauseRecord(change, before?.value))))
  if (!before?.value.paused) return [...ops, put]
  // A pause that is still in effect keeps its note.
  const hasChanged = compare(key).modRevision('!=', before.modRevision)
  return [...ops, op.txn({ compare: [hasChanged], success: [put] })]
}
