/**
 * Selects the tick to run when ticks may have been missed.
 *
 * A tick is a scheduled time of a job. Ticks after the last handled one, up to now, are due.
 * Usually only one is due, and it is on time. If several are due, or one is late, no node could
 * claim them earlier: nodes were down, a failover took time, or a clock moved forward. The job's
 * catch-up policy decides which of them still run:
 *
 * - `skip`: the latest tick, if it is at most `graceMs` late.
 * - `one`: the latest tick, if it is at most `windowMs` late.
 * - `all`: the latest `catchUpMax` ticks, oldest first, if they are at most `windowMs` late.
 * - the default: as `all` for the ticks that are at most a minute late, or else as `one`.
 *
 * After `endMs`, a tick may be at most a minute late. All other due ticks are missed, and never run.
 */

import { type DroppedTicks, summarizeTicks } from '../store/dropped-ticks.js'
import { DEFAULTS, hasDefaultCatchUp, isSingle } from '../store/job.js'
import type { IndexedJob } from '../store/live-index.js'
import { computeStartMs, type Ticks } from '../store/ticks.js'

/** What to do with a job's due ticks. */
export interface MissedTicks {
  /** The tick to run, or undefined if all due ticks were missed. */
  readonly tickMs: number | undefined
  /** This decision handles all ticks up to this time. */
  readonly upToMs: number
  /** Number of missed ticks, at most 1,000. */
  readonly missed: number
  /** Undefined if none was missed. */
  readonly dropped: DroppedTicks | undefined
}

/**
 * Returns what to do with the due ticks. If none is due, returns the time at which the
 * next tick will run, or `Infinity` if there is none.
 *
 * @param fromMs time up to which ticks have been handled.
 */
export function checkMissedTicks(
  job: IndexedJob,
  fromMs: number,
  wallMs: number,
): MissedTicks | number {
  const newest = findNewestDueTick(job, fromMs, wallMs)
  if (newest === undefined) {
    const next = job.ticks.next(fromMs)
    return next === undefined
      ? Number.POSITIVE_INFINITY
      : computeStartMs(job.value, job.ticks, next)
  }
  const { catchUp, catchUpMax } = job.value
  const isDefault = hasDefaultCatchUp(job.value)
  const oldestMs = Math.max(wallMs - latenessMaxMs(job), findOldestAfterEnd(job, wallMs))
  // Jitter delays the start but does not make a tick late.
  const isInTime = computeStartMs(job.value, job.ticks, newest) >= oldestMs
  let tickMs = isInTime ? newest : undefined
  if (isInTime && (isDefault || catchUp === 'all')) {
    const afterMs = Math.max(fromMs, (isDefault ? wallMs - DEFAULTS.graceMs : oldestMs) - 1)
    tickMs = findOldestTick(job.ticks, newest, afterMs, catchUpMax ?? DEFAULTS.catchUpMax)
  }
  const dropped = summarizeTicks(job.ticks, fromMs, tickMs ?? newest + 1, 'late')
  return { tickMs, upToMs: tickMs ?? newest, missed: dropped?.count ?? 0, dropped }
}

/** Returns the earliest start that `endMs` still allows. The last tick must survive a failover. */
export function findOldestAfterEnd({ value }: IndexedJob, wallMs: number): number {
  return wallMs >= value.endMs! ? wallMs - DEFAULTS.graceMs : Number.NEGATIVE_INFINITY
}

/** Returns how late a tick may run. By default, a job that runs only once has no limit. */
export function latenessMaxMs({ value }: IndexedJob): number {
  const { catchUp, graceMs = DEFAULTS.graceMs, windowMs, runAtMs } = value
  const isDefault = runAtMs === undefined ? hasDefaultCatchUp(value) : catchUp === undefined
  if (isDefault && isSingle(value)) return Number.POSITIVE_INFINITY
  if (catchUp === 'all') return windowMs ?? Number.POSITIVE_INFINITY
  return catchUp === 'one' || isDefault ? (windowMs ?? DEFAULTS.windowMs) : graceMs
}

/** Returns the newest tick after `fromMs` whose start time, including jitter, has passed. */
export function findNewestDueTick(
  job: IndexedJob,
  fromMs: number,
  wallMs: number,
): number | undefined {
  const { value, ticks } = job
  let tickMs = ticks.previous(wallMs + 1)
  // If this tick is still delayed by jitter, the newest one that can run is the one before it.
  if (tickMs !== undefined && computeStartMs(value, ticks, tickMs) > wallMs)
    tickMs = ticks.previous(tickMs)
  return tickMs !== undefined && tickMs > fromMs ? tickMs : undefined
}

/** Returns the oldest of the newest `count` ticks after `afterMs`. */
function findOldestTick(ticks: Ticks, newest: number, afterMs: number, count: number): number {
  let oldest = newest
  for (let i = 1; i < count; i++) {
    const before = ticks.previous(oldest)
    if (before === undefined || before <= afterMs) break
    oldest = before
  }
  return oldest
}
