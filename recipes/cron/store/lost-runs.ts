/**
 * Runs whose node was lost: their record says `running`, but their marker is gone. A node of the job
 * ends or repeats such a run. Until one does, readers show what it will decide.
 */

import { getRecover, type JobRecord } from './job.js'
import type { LiveIndex } from './live-index.js'
import {
  type MarkerRecord,
  noteData,
  type OpenRunRecord,
  type RunOutcome,
  type RunRecord,
  type StoredRecord,
} from './records.js'

/** How often a run may lose its node before the run is recorded as lost. */
const LOSSES_MAX = 10

/** Whether a run starts again if it loses its node now. */
export function isRepeatedAfterLoss(job: JobRecord, open: OpenRunRecord): boolean {
  return getRecover(job) === 'rerun' && open.losses < LOSSES_MAX && !open.isCancelled
}

/** Returns the runs of a job that have ended with their node, and are not in the history yet. */
export function listLostRuns(index: LiveIndex, name: string): RunRecord[] {
  const job = index.jobs.get(name)?.value
  return index.lanesOf(name).flatMap(({ openRuns, markers }) =>
    [...openRuns.values()]
      .map(({ value }) => value)
      .filter((open) => open.phase === 'running' && !markers.has(open.run))
      .filter((open) => job !== undefined && !isRepeatedAfterLoss(job, open))
      .map((open) => createOrphanRunRecord(open, open.isCancelled ? 'cancelled' : 'lost')),
  )
}

/** Describes a run that another node ends. */
export function createOrphanRunRecord(
  open: OpenRunRecord,
  outcome: RunOutcome,
  marker?: StoredRecord<MarkerRecord>,
): RunRecord {
  const { job, lane, run, scheduledMs, cause, attempt, startedMs = open.dueMs } = open
  return {
    endedMs: startedMs,
    node: open.node ?? '',
    fencingToken: marker?.createRevision ?? 0,
    ...{ job, lane, run, scheduledMs, cause, attempt, startedMs, outcome },
    ...noteData(open),
    ...(outcome === 'cancelled' && open.error !== undefined && { error: open.error }),
    ...describeLastAttempt(open),
  }
}

/** Puts lost runs among those of a history, newest first. */
export function addLostRuns<Run extends RunRecord>(runs: Run[], lost: readonly Run[]): Run[] {
  return lost.length === 0 ? runs : [...lost, ...runs].sort((a, b) => b.scheduledMs - a.scheduledMs)
}

/** Returns the times, failure and log of the attempt after which a run waits for a retry. */
function describeLastAttempt({ phase, ended, failure, log }: OpenRunRecord): Partial<RunRecord> {
  return phase === 'waiting' ? { ...ended, ...(failure && { failure }), ...(log && { log }) } : {}
}
