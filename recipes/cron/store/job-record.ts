/** Creates the stored record of a job. */

import { isSameRecord } from './codecs.js'
import type { CronJob, JobRecord } from './job.js'
import { computeRunAtMs, hasSameDueTicks } from './job-times.js'

/** The current record of a job. */
export interface StoredJob {
  readonly value: JobRecord
  readonly modRevision: number
}

/**
 * Creates the record of a job.
 *
 * @param job a result of `toPlainJob`.
 * @param stored the current record. Without it, the times of the job start over.
 */
export function createJobRecord(
  job: CronJob & Pick<JobRecord, 'declaration'>,
  wallMs: number,
  stored?: StoredJob,
): JobRecord {
  const { runInMs, ...rest } = job
  const before = stored?.value
  const runAtMs = computeRunAtMs(job, wallMs, before)
  const record = { ...rest, ...(runAtMs !== undefined && { runAtMs }) }
  if (before === undefined || !hasSameDueTicks(before, record, wallMs)) {
    // If `runAtMs` has passed, the job is due immediately.
    const sinceMs = Math.min(wallMs, runAtMs === undefined ? wallMs : runAtMs - 1)
    const delay = runInMs !== undefined && { isDelay: true as const, delayMs: runInMs }
    const times = { atMs: wallMs, ...delay }
    return { ...record, sinceMs, times }
  }
  const { sinceMs, times } = before
  if (times === undefined) return { ...record, sinceMs }
  const same = { ...record, sinceMs, times }
  if (times.revision !== undefined || isSameRecord(same, before)) return same
  return { ...same, times: { ...times, revision: stored!.modRevision } }
}
