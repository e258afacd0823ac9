/** Creates the stored record of a job. */

import { isSameRecord } from './codecs.js'
import type { CronJob, EarlierSchedule, JobRecord } from './job.js'
import { computeRunAtMs, computeSinceMs, hasSameDueTicks } from './job-times.js'
import type { LaneState, StoredRecord } from './records.js'
import { createTicks } from './ticks.js'

/** A job keeps this many earlier schedules for repairs, and more while their ticks are unhandled. */
export const EARLIER_MIN = 4
const EARLIER_MAX = 100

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
    const sinceMs = computeSinceMs(record, wallMs, before)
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
  // The node that has stored a declaration has then handled the schedules before it.
  return [...earlier, { ...ticks, windowMs: value.windowMs, revision, untilMs }].slice(
    value.declaration ? -EARLIER_MIN : -EARLIER_MAX,
  )
}

/** Leaves out the oldest schedules of a new record, as far as no tick of theirs is unhandled. */
export function trimSchedules(record: JobRecord, states: StoredRecord<LaneState>[]): JobRecord {
  const earlier = record.times!.earlier!
  const isNeeded = (one: EarlierSchedule, i: number) => {
    if (i >= earlier.length - EARLIER_MIN) return true
    const behind = states.filter(({ modRevision }) => modRevision < earlier[i + 1]!.revision)
    const counted = behind.map(({ modRevision, value }) =>
      modRevision < one.revision ? 0 : value.lastMs,
    )
    const afterMs = Math.max(one.sinceMs, states.length > 0 ? Math.min(one.untilMs, ...counted) : 0)
    return createTicks({ ...one, name: record.name }).next(afterMs)! <= one.untilMs
  }
  return {
    ...record,
    times: { ...record.times!, earlier: earlier.slice(earlier.findIndex(isNeeded)) },
  }
}
