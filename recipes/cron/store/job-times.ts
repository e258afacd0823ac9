/**
 * Determines the time from which a job's ticks are due.
 *
 * A job has one lane, or several if each tick runs on several nodes. The counter of a lane contains
 * the last handled tick, but not the schedule to which that tick belonged. Each job therefore
 * stores the revision of the put that set its current schedule. A counter with an older revision
 * belongs to an earlier schedule.
 */

import type { CronJob, EarlierSchedule, JobRecord } from './job.js'
import type { LaneState, StoredRecord } from './records.js'
import { createTicks, hasTick } from './ticks.js'

/**
 * If the last handled tick is later than the schedule change by more than this many milliseconds,
 * the clock of the node that handled it must have been wrong.
 */
const COUNTER_AHEAD_MS_MAX = 60_000

/** Returns the time at which a job that runs only once is due, or undefined for other jobs. */
export function computeRunAtMs(
  job: CronJob,
  wallMs: number,
  before?: JobRecord,
): number | undefined {
  const { runAtMs, runInMs } = job
  if (runInMs === undefined) return runAtMs
  // A record without `times` does not show whether `runInMs` was used.
  const isDelay = before?.times === undefined || before.times.isDelay === true
  return (isDelay ? before?.runAtMs : undefined) ?? wallMs + Math.max(0, runInMs)
}

/** Whether a job has a `runInMs` other than the one that set the time of its stored record. */
export function hasOtherDelay({ runInMs }: CronJob, { runAtMs, times }: JobRecord): boolean {
  if (runInMs === undefined || times?.isDelay !== true) return false
  return runInMs !== (times.delayMs ?? runAtMs! - times.atMs)
}

/**
 * Whether a job has the same due ticks before and after a put. A change to its bounds matters only
 * if it affects ticks that may still be due.
 */
export function hasSameDueTicks(
  before: JobRecord,
  next: Omit<JobRecord, 'sinceMs'>,
  wallMs: number,
): boolean {
  if (!hasSameSchedule(before, next)) return false
  if (next.runAtMs !== undefined) return hasSingleTick(before) === hasSingleTick(next)
  // A single tick can be older than the put that made it due.
  const starts = (before.times?.earlier ?? []).map(({ sinceMs, runAtMs = sinceMs + 1 }) =>
    Math.min(sinceMs, runAtMs - 1),
  )
  const sinceMs = Math.min(before.sinceMs, ...starts)
  const isSamePast =
    serializePastTicks(before, sinceMs, wallMs) ===
    serializePastTicks({ ...next, sinceMs }, sinceMs, wallMs)
  return isSamePast && before.runsMax === next.runsMax
}

/** Returns the time after which the ticks of a new schedule are due. */
export function computeSinceMs(next: CronJob, wallMs: number, before?: JobRecord): number {
  if (next.runAtMs === undefined) return wallMs
  // If `runAtMs` has passed, the job is due immediately.
  if (!before || !hasSameSchedule(before, next)) return Math.min(wallMs, next.runAtMs - 1)
  // Only the bounds have changed, which must not make a time due for a second time.
  return hasSingleTick(next) ? before.sinceMs : wallMs
}

/**
 * Returns the time up to which ticks have been handled, ignoring pauses, in milliseconds since
 * 1970.
 */
export function computeCountedUpToMs({
  job,
  state,
  floorMs,
}: {
  readonly job: StoredRecord<JobRecord>
  readonly state: StoredRecord<LaneState> | undefined
  /** Applies if the lane has no counter. */
  readonly floorMs: number
}): number {
  if (state === undefined) return floorMs
  const { sinceMs, runAtMs } = job.value
  const { lastMs } = state.value
  if (!isOlderThanSchedule(state, job)) return Math.max(lastMs, sinceMs)
  if (runAtMs !== undefined) return sinceMs
  // A tick that is part of both schedules must not run twice if clocks differ slightly.
  return lastMs > sinceMs + COUNTER_AHEAD_MS_MAX ? sinceMs : Math.max(lastMs, sinceMs)
}

/** Whether a record was written before the job got its current schedule. */
function isOlderThanSchedule(
  { modRevision }: StoredRecord<unknown>,
  job: StoredRecord<JobRecord>,
): boolean {
  const { times } = job.value
  if (times === undefined) return false
  // If the stored revision is higher than that of the record itself, the record was copied from
  // another cluster.
  const { revision = job.modRevision } = times
  return revision <= job.modRevision && modRevision < revision
}

/** Lists the earlier schedules from the one under which a counter was written, oldest first. */
export function listUnhandledSchedules(
  job: StoredRecord<JobRecord>,
  state: StoredRecord<unknown> | undefined,
): readonly EarlierSchedule[] {
  const earlier = job.value.times?.earlier ?? []
  if (state === undefined) return earlier
  if (!isOlderThanSchedule(state, job)) return []
  const own = earlier.findLastIndex(({ revision }) => revision <= state.modRevision)
  return earlier.slice(Math.max(0, own))
}

/** Whether two jobs have the same ticks and lanes, apart from their bounds. */
function hasSameSchedule(a: CronJob, b: CronJob): boolean {
  return serializeSchedule(a) === serializeSchedule(b) && serializeLanes(a) === serializeLanes(b)
}

/** Whether the bounds of a job include its `runAtMs`. */
function hasSingleTick(job: CronJob): boolean {
  return hasTick(createTicks(job), job.runAtMs!)
}

/** Returns the fields that determine a job's ticks as text, for comparison. */
function serializeSchedule({
  schedule,
  timeZone = 'UTC',
  dst = 'debian',
  runAtMs,
}: CronJob): string {
  return JSON.stringify([schedule, schedule && timeZone, schedule && dst, runAtMs])
}

/**
 * Returns the fields that determine a job's lanes as text, for comparison. If they change, new
 * lanes may be created, which have no counter and no due ticks.
 */
function serializeLanes({ nodes = 1, tags = {}, handler, name }: CronJob): string {
  if (nodes !== 'all') return String(nodes)
  return JSON.stringify([Object.entries(tags).sort(), handler ?? name])
}

/** Returns the first and the last tick between two times as text, for comparison. */
function serializePastTicks(job: JobRecord, afterMs: number, toMs: number): string {
  const ticks = createTicks(job)
  const [first, last] = [ticks.next(afterMs), ticks.previous(toMs + 1)]
  return first !== undefined && first <= toMs ? `${first} ${last}` : 'none'
}
