/**
 * The ticks that came due in pauses. Readers compute them from the pauses and schedules that a job
 * keeps. The step that moves a counter past them stores their rows, which then outlast both.
 */

import { type Op, op } from '../../../client/index.js'
import { type DroppedTicks, summarizeTicks } from './dropped-ticks.js'
import { isSingle, type JobRecord } from './job.js'
import { listUnhandledSchedules } from './job-times.js'
import { type CronKeys, runName } from './keys.js'
import { listDroppingPeriods, PERIODS_MAX } from './pause-record.js'
import type { LaneState, StoredPause, StoredRecord } from './records.js'
import { createTicks } from './ticks.js'

interface Records {
  readonly job: StoredRecord<JobRecord>
  readonly state: StoredRecord<LaneState> | undefined
  readonly pauses: readonly (StoredRecord<StoredPause> | undefined)[]
}

/** @param isAll whether to list all rows, and not only those between the counter and `nowMs`. */
export function listPausedTicks({ job, state, pauses }: Records, nowMs: number, isAll = false) {
  if (!pauses.some(Boolean)) return []
  const current = { ...job.value, untilMs: isAll ? Number.POSITIVE_INFINITY : nowMs }
  const unhandled = [...listUnhandledSchedules(job, state), current]
  const schedules = isAll ? [...(job.value.times?.earlier ?? []), current] : unhandled
  const hasParts = schedules.some(({ nodes = 1 }) => nodes !== 1)
  return schedules.flatMap((schedule) =>
    pauses.flatMap((pause): DroppedTicks[] => {
      if (pause === undefined || schedule.schedule === undefined) return []
      const [one, { paused, atMs, periods = [] }] = [
        { ...schedule, name: job.value.name },
        pause.value,
      ]
      const countedMs = unhandled.includes(schedule) ? (state?.value.lastMs ?? 0) : one.untilMs
      // The start of a period from 1970 is unknown.
      const known = listDroppingPeriods(one, [pause]).filter(([fromMs]) => fromMs > 0)
      if (paused && !isSingle(one)) known.push([atMs, schedule === current ? nowMs : one.untilMs])
      return known.flatMap(([fromMs, toMs]) => {
        // The oldest period may be several merged ones, between which ticks have run.
        const isMerged = periods.length >= PERIODS_MAX && fromMs === periods[0]![0]
        const untilMs = Math.min(toMs, one.untilMs)
        if ((isMerged && hasParts) || (!isAll && untilMs <= countedMs)) return []
        const afterMs = Math.max(fromMs, one.sinceMs, isMerged ? countedMs : 0)
        return summarizeTicks(createTicks(one), afterMs, untilMs + 1, 'paused') ?? []
      })
    }),
  )
}

/** Lists the times after which a row of dropped ticks ends: pauses and changes of the schedule. */
export function listBreaks({ job, pauses }: Records): number[] {
  const changesMs = (job.value.times?.earlier ?? []).map(({ untilMs }) => untilMs)
  const periods = pauses.flatMap((pause) => pause?.value.periods ?? [])
  return [...changesMs, ...periods.map(([fromMs]) => fromMs)]
}

/** Stores the rows that a counter passes. 0.7 computes them too, and overlooks a row in this form. */
export function createPausedOps(keys: CronKeys, records: Records, lastMs: number): Op[] {
  const prefix = keys.droppedPrefix(records.job.value.name)
  // A pause of the job and one of its group can begin with the same tick.
  const rows = listPausedTicks(records, lastMs).sort((a, b) => a.count - b.count)
  const byKey = new Map(rows.map((paused) => [`${prefix}${runName(paused.fromMs)}-pause`, paused]))
  return [...byKey].map(([key, paused]) => op.put(key, JSON.stringify({ paused })))
}
