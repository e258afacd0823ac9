/**
 * Keeps the periods of earlier pauses in a pause record, so that a tick that was due before a pause
 * began is still due after it.
 */

import { type CronJob, isSingle } from './job.js'
import type { PausePeriod, StoredPause } from './records.js'

/** Number of ended pauses that a record keeps apart. The oldest ones are merged. */
export const PERIODS_MAX = 8

/** Returns the record that replaces `before`. */
export function createPauseRecord(
  change: Omit<StoredPause, 'periods'>,
  before: StoredPause | undefined,
): StoredPause {
  if (before === undefined) return { ...change, periods: [] }
  const { delaysFromMs } = before
  if (!before.paused) return { ...change, periods: listPeriods(before), delaysFromMs }
  if (change.paused) return { ...before, note: change.note, by: change.by }
  if (before.periods === undefined) return change
  const periods: PausePeriod[] = [...before.periods, [before.atMs, change.atMs]]
  if (periods.length > PERIODS_MAX) periods.splice(0, 2, [periods[0]![0], periods[1]![1]])
  return { ...change, periods, delaysFromMs: delaysFromMs ?? before.atMs }
}

/** Returns the pauses that have ended, according to a record that is not paused. */
export function listPeriods({ periods, atMs }: StoredPause): PausePeriod[] {
  // If a pause seems to end before it began, a clock was wrong, and its start is unknown.
  return (periods ?? [[0, atMs]]).map(([fromMs, toMs]) => [fromMs <= toMs ? fromMs : 0, toMs])
}

/**
 * Returns the ended pauses whose ticks a job drops. A single time waits for the end of a pause, except
 * for one from 1970: that stands for a restore, before which the job may have run.
 */
export function listDroppingPeriods(
  job: CronJob,
  pauses: readonly ({ readonly value: StoredPause } | undefined)[],
): PausePeriod[] {
  return pauses.flatMap((pause) => {
    if (pause === undefined) return []
    const { delaysFromMs = Number.POSITIVE_INFINITY } = pause.value
    const limitMs = job.runAtMs === undefined ? delaysFromMs : 1
    return listPeriods(pause.value).filter(([fromMs]) => !isSingle(job) || fromMs < limitMs)
  })
}
