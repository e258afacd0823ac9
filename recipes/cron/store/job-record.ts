/** Creates the stored record of a job. */

import { isSameRecord } from './codecs.js'
import type { CronJob, EarlierSchedule, JobRecord } from './job.js'
import { computeRunAtMs, hasSameDueTicks } from './job-times.js'
import { createTicks } from './ticks.js'

const EARLIER_MAX = 4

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
    const earlier = stored ? listEarlierSchedules(stored, wallMs) : []
    const times = { atMs: wallMs, ...delay, ...(earlier.length > 0 && { earlier }) }
    return { ...record, sinceMs, times }
  }
  const { sinceMs, times } = before
  if (times === undefined) return { ...record, sinceMs }
  const same = { ...record, sinceMs, times }
  if (times.revision !== undefined || isSameRecord(same, before)) return same
  return { ...same, times: { ...times, revision: stored!.modRevision } }
}

/** Lists the schedules of a record that is replaced now, from the first one that has had a tick. */
function listEarlierSchedules(
  { value, modRevision }: StoredJob,
  untilMs: number,
): EarlierSchedule[] {
  const { schedule, timeZone, dst, runAtMs, startMs, endMs, runsMax, nodes, sinceMs, times } = value
  const { earlier = [], revision = times ? modRevision : 0 } = times ?? {}
  if (earlier.length === 0 && !(createTicks(value).next(sinceMs)! <= untilMs)) return []
  const ticks = { schedule, timeZone, dst, runAtMs, startMs, endMs, runsMax, nodes, sinceMs }
  return [...earlier, { ...ticks, revision, untilMs }].slice(-EARLIER_MAX)
}
