/**
 * Finds the ticks that were due, but unhandled, when a job got another schedule. They exist only while
 * the lane's counter is older than that schedule, so the first step after the change handles them all.
 */

import { type DroppedTicks, splitTicks, summarizeTicks } from '../store/dropped-ticks.js'
import { DEFAULTS, type EarlierSchedule, isSingle } from '../store/job.js'
import { listUnhandledSchedules } from '../store/job-times.js'
import { listDroppingPeriods } from '../store/pause-record.js'
import { listBreaks, listPausedTicks } from '../store/paused-ticks.js'
import { hasPart } from '../store/placement.js'
import { createTicks, excludePeriods, hasTick, type Ticks } from '../store/ticks.js'
import { checkMissedTicks, findNewestDueTick } from './catch-up.js'
import type { LaneView } from './step.js'

/** What becomes of the due ticks of earlier schedules. */
export interface EarlierTicks {
  /** Those that each later schedule has too, and that its `catchUp` lets run, oldest first. */
  readonly toRun: readonly number[]
  readonly missed: readonly DroppedTicks[]
  /** Those that a later schedule does not have. */
  readonly skipped: readonly DroppedTicks[]
}

/** Upper bound on the comparisons of two schedules. Older ticks count as skipped. */
const COMPARISONS_MAX = 3_000

/** Returns undefined if there are none. */
export function findEarlierTicks(view: LaneView, wallMs: number): EarlierTicks | undefined {
  const { job, state } = view
  const { lane } = view.id
  const earlier = listUnhandledSchedules(job, state)
  if (earlier.length === 0) return undefined
  const schedules = earlier.map((one) => createTicks({ ...one, name: job.value.name }))
  const shared = new Set<number>()
  // A part waits for a node if 0.7 would delete its new counter at once, again and again.
  const { sinceMs, windowMs = DEFAULTS.windowMs } = job.value
  const keepsCounter = !view.isAbandoned || view.openRuns.length > 0 || wallMs <= sinceMs + windowMs
  const skipped = earlier.flatMap((one, i) => {
    // A removed lane loses its counter, and then nothing shows which of its ticks have run.
    const isOwn = state
      ? hasPart(one, lane) || (one.nodes === 'all' && lane !== '')
      : keepsCounter && earlier.slice(i).every((later) => hasPart(later, lane))
    if (!isOwn || (state?.value.ticks ?? 0) >= one.runsMax!) return []
    const isCounted = state && (one.revision <= state.modRevision || one.runAtMs === undefined)
    const afterMs = Math.max(one.sinceMs, isCounted ? state.value.lastMs : 0)
    const beforeMs = Math.min(one.untilMs, wallMs) + 1
    const ticks = createDueTicks(view, one)
    const between = schedules.slice(i + 1)
    const hasNode = !view.isAbandoned || view.isShared
    const both = (hasNode ? listShared(ticks, job.ticks, afterMs, beforeMs) : []).filter((ms) =>
      between.every((later) => hasTick(later, ms)),
    )
    // A single time in the past is due under the current schedule itself.
    for (const ms of both) if (ms <= sinceMs) shared.add(ms)
    const others = exclude(ticks, new Set(both))
    const drop = summarizeTicks(others, afterMs, beforeMs, 'rescheduled')
    return splitTicks(others, drop, listBreaks(view))
  })
  // Any step stores the rows of pauses.
  const paused = state || lane === '' ? listPausedTicks(view, sinceMs) : []
  if (shared.size + skipped.length + paused.length === 0) return undefined
  return {
    ...catchUp(
      view,
      [...shared].sort((a, b) => a - b),
      wallMs,
    ),
    skipped,
  }
}

/**
 * Returns the time from which a lane's unhandled ticks have certainly not run. 0.7 deletes the counter
 * of a part without a node `windowMs` after its last tick.
 */
function findCertainMs({ job, id, state }: LaneView, wallMs: number): number {
  if (state !== undefined || id.lane === '') return Number.NEGATIVE_INFINITY
  const schedules = [...listUnhandledSchedules(job, state), job.value]
  return wallMs - Math.min(...schedules.map(({ windowMs = DEFAULTS.windowMs }) => windowMs))
}

function createDueTicks(
  { job, pauses }: LaneView,
  schedule: Omit<EarlierSchedule, 'revision'>,
): Ticks {
  const earlier = { ...schedule, name: job.value.name }
  const periods = listDroppingPeriods(earlier, pauses)
  for (const pause of pauses)
    if (pause?.value.paused && !isSingle(earlier))
      periods.push([pause.value.atMs, schedule.untilMs])
  return excludePeriods(createTicks(earlier), periods)
}

/** Lists the times between two others that are ticks of both schedules, newest first. */
function listShared(a: Ticks, b: Ticks, afterMs: number, beforeMs: number): number[] {
  const shared: number[] = []
  for (let i = 0; i < COMPARISONS_MAX; i++) {
    const ms = a.previous(beforeMs)
    const otherMs = ms === undefined ? undefined : b.previous(ms + 1)
    if (otherMs === undefined || otherMs <= afterMs) break
    if (otherMs === ms) shared.push(ms)
    beforeMs = otherMs === ms ? ms : otherMs + 1
  }
  return shared
}

function exclude(ticks: Ticks, times: ReadonlySet<number>): Ticks {
  const skip = (method: keyof Ticks) => (fromMs: number) => {
    let ms = ticks[method](fromMs)
    while (ms !== undefined && times.has(ms)) ms = ticks[method](ms)
    return ms
  }
  return { next: skip('next'), previous: skip('previous') }
}

function catchUp(view: LaneView, times: readonly number[], wallMs: number) {
  const { job } = view
  const { sinceMs } = job.value
  if (times.length === 0) return { toRun: [], missed: [] }
  // The due ticks of the current schedule count too, so that the policy applies only once.
  const later = createDueTicks(view, { ...job.value, untilMs: wallMs })
  const ticks: Ticks = {
    next: (afterMs) => times.find((ms) => ms > afterMs) ?? later.next(Math.max(afterMs, sinceMs)),
    previous(beforeMs) {
      const laterMs = later.previous(beforeMs)
      return laterMs! > sinceMs ? laterMs : times.findLast((ms) => ms < beforeMs)
    },
  }
  // The wait for jitter ends with the change, and has not made the ticks late.
  const newestMs = findNewestDueTick({ ...job, ticks: later }, sinceMs, wallMs) ?? times.at(-1)!
  const nowMs = Math.max(newestMs, wallMs - (job.value.jitterMs ?? 0))
  const due = checkMissedTicks({ ...job, value: { ...job.value, jitterMs: 0 }, ticks }, 0, nowMs)
  if (typeof due === 'number') return { toRun: [], missed: [] }
  const firstMs = Math.max(due.tickMs ?? Number.POSITIVE_INFINITY, findCertainMs(view, wallMs))
  const beforeMs = Math.min(firstMs, times.at(-1)! + 1)
  const missed = splitTicks(ticks, summarizeTicks(ticks, 0, beforeMs, 'late'), listBreaks(view))
  return { toRun: times.filter((ms) => ms >= firstMs), missed }
}
