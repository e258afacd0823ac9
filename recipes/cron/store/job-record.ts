/** Creates the stored record of a job. */

import type { CronJob, JobRecord, RetryPolicy } from './job.js'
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
export function createJobRecord(job: CronJob, wallMs: number, stored?: StoredJob): JobRecord {
  const given = job as CronJob & Partial<JobRecord>
  const { runInMs, times: _times, sinceMs: _sinceMs, declaration: _declaration, ...rest } = given
  const before = stored?.value
  const runAtMs = computeRunAtMs(job, wallMs, before)
  const record = {
    ...rest,
    ...(runAtMs !== undefined && { runAtMs }),
    ...(job.retry !== undefined && { retry: toStoredRetry(job.retry) }),
  }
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
  if (times.revision !== undefined || JSON.stringify(same) === JSON.stringify(before)) return same
  return { ...same, times: { ...times, revision: stored!.modRevision } }
}

/**
 * Converts a retry policy to the stored format, which nodes that run the first release can read.
 *
 * @returns only the fields that are set, under their names in the first release.
 */
function toStoredRetry(retry: RetryPolicy): RetryPolicy {
  const { attemptsMax = retry.attempts, backoffMinMs = retry.minMs } = retry
  const { backoffMaxMs = retry.maxMs } = retry
  return {
    ...(attemptsMax !== undefined && { attempts: attemptsMax }),
    ...(backoffMinMs !== undefined && { minMs: backoffMinMs }),
    ...(backoffMaxMs !== undefined && { maxMs: backoffMaxMs }),
  }
}
