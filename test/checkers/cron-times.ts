/**
 * Checks jobs whose schedule changes: compares the ticks that ran with the schedules in the log.
 *
 * - *unscheduled tick*: when a node claimed the run, the job's schedule did not contain the tick;
 * - *outdated tick*: the tick is earlier than the time at which the current schedule was put.
 */

import { EventType } from '../../client/wire/generated/kv.js'
import { parseSchedule } from '../../recipes/index.js'
import type { ModelEvent } from '../support/model/model.js'
import type { CronCall } from './cron-rules.js'
import type { Violation } from './operation.js'

/** A write that created or changed a job. */
export interface CronPut {
  readonly job: string
  readonly revision: number
  /** Wall-clock time in the process that put the job, in milliseconds. */
  readonly putMs: number
  readonly schedule?: string
  readonly runAtMs?: number
  readonly startMs?: number
  readonly endMs?: number
}

/** Maximum difference between clocks, including their corrections, in milliseconds. */
const CLOCK_ERROR_MS_MAX = 8_000

/**
 * Returns the puts of all jobs in a group. The workload stores the time of each put in the job's
 * data.
 */
export function readCronPuts(events: readonly ModelEvent[], group: string): CronPut[] {
  const prefix = `cron/${group}/jobs/`
  return events.flatMap(({ type, kv, revision }) => {
    const key = Buffer.from(kv.key).toString()
    if (type !== EventType.PUT || !key.startsWith(prefix)) return []
    const record = JSON.parse(Buffer.from(kv.value).toString())
    return [{ ...record, job: record.name, revision, putMs: record.data.putMs }]
  })
}

/** Checks all calls. A call's token is the revision of its claim. @returns the violations. */
export function checkCronTimes(calls: readonly CronCall[], puts: readonly CronPut[]): Violation[] {
  return calls.flatMap((call) => {
    const { job, scheduledMs, fencingToken } = call
    const before = listPutsBefore(call, puts)
    const last = before.at(-1)
    const message = `${job} ran tick ${scheduledMs} with token ${fencingToken}; its last put was ${JSON.stringify(last)}`
    if (last === undefined || !hasTick(last, scheduledMs))
      return [{ rule: 'cron: unscheduled tick', message }]
    if (last.runAtMs !== undefined) return []
    const changed = before.findLastIndex(({ schedule }) => schedule !== last.schedule)
    const { putMs } = before[changed + 1]!
    return scheduledMs > putMs - CLOCK_ERROR_MS_MAX
      ? []
      : [{ rule: 'cron: outdated tick', message }]
  })
}

/**
 * Returns when a program moved a job's `runAtMs` to the tick of this call; undefined for a schedule.
 * Each such move runs the job once more, even to a time that the job has had before.
 */
export function findMoveMs(call: CronCall, puts: readonly CronPut[]): number | undefined {
  const before = listPutsBefore(call, puts)
  return before[before.findLastIndex(({ runAtMs }) => runAtMs !== call.scheduledMs) + 1]?.putMs
}

function listPutsBefore({ job, fencingToken }: CronCall, puts: readonly CronPut[]): CronPut[] {
  return puts.filter((put) => put.job === job && put.revision < fencingToken)
}

function hasTick({ schedule, runAtMs, startMs = 0, endMs }: CronPut, atMs: number): boolean {
  if (runAtMs !== undefined) return runAtMs === atMs
  const isWithin = atMs >= startMs && atMs < (endMs ?? Number.POSITIVE_INFINITY)
  return isWithin && schedule !== undefined && parseSchedule(schedule).matches(atMs)
}
