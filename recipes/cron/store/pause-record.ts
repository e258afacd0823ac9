/**
 * Keeps the periods of earlier pauses in a pause record, so that a tick that was due before a pause
 * began is still due after it.
 */

import type { PausePeriod, StoredPause } from './records.js'

/** Number of ended pauses that a record keeps apart. The oldest ones are merged. */
export const PERIODS_MAX = 8

/** Returns the record that replaces `before`. */
export function createPauseRecord(
  change: Omit<StoredPause, 'periods'>,
  before: StoredPause | undefined,
): StoredPause {
  if (before === undefined) return { ...change, periods: [] }
  if (!before.paused) return { ...change, periods: listPeriods(before) }
  if (change.paused) return { ...before, note: change.note, by: change.by }
  if (before.periods === undefined) return change
  const periods: PausePeriod[] = [...before.periods, [before.atMs, change.atMs]]
  if (periods.length > PERIODS_MAX) periods.splice(0, 2, [periods[0]![0], periods[1]![1]])
  return { ...change, periods }
}

/** Returns the pauses that have ended, according to a record that is not paused. */
export function listPeriods({ periods, atMs }: StoredPause): PausePeriod[] {
  // If a pause seems to end before it began, a clock was wrong, and its start is unknown.
  return (periods ?? [[0, atMs]]).map(([fromMs, toMs]) => [fromMs <= toMs ? fromMs : 0, toMs])
}
