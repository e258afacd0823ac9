/** Finds what keeps the ticks of a job from running. */

import { findOpenSeries, toDroppedTicks } from '../cron/store/dropped-ticks.js'
import { computeCountedUpToMs } from '../cron/store/job-times.js'
import type { LiveIndex } from '../cron/store/live-index.js'
import { isOwed, isSharedLane } from '../cron/store/placement.js'
import type { JobSummary } from './summaries.js'

/** How far ahead the last handled tick may be, as between clocks that nearly agree. */
const AHEAD_MS_MAX = 5_000
/** How long a run may wait for the node of its lane, as in a restart. */
const STRANDED_MS_MIN = 5_000

type Troubles = Pick<
  JobSummary,
  'dropped' | 'aheadUntilMs' | 'retrying' | 'stranded' | 'isPausedByFailure' | 'backfilling'
>

/** @param nowMs undefined if the time of the index is unknown. */
export function findTroubles(index: LiveIndex, name: string, nowMs: number | undefined): Troubles {
  const job = index.jobs.get(name)!
  const troubles: { -readonly [K in keyof Troubles]: Troubles[K] } = {}
  const pause = index.pausesFor(name)[0]?.value
  if (pause?.paused && pause.isAfterFailure) troubles.isPausedByFailure = true
  for (const { id, state, openRuns } of index.lanesOf(name)) {
    if (job.value.nodes === 'all' && !index.members.has(id.lane)) continue
    const dropped = toDroppedTicks(findOpenSeries(state?.value))
    if (dropped && dropped.toMs > (troubles.dropped?.toMs ?? 0)) troubles.dropped = dropped
    const countedMs = computeCountedUpToMs({ job, state, floorMs: 0 })
    const untilMs = Math.min(countedMs, state?.value.lastMs ?? 0)
    const isAhead = nowMs !== undefined && untilMs > nowMs + AHEAD_MS_MAX
    if (isAhead && job.value.schedule !== undefined) troubles.aheadUntilMs = untilMs
    for (const { value } of openRuns.values()) {
      if (value.cause === 'backfill' && value.phase === 'waiting')
        troubles.backfilling = (troubles.backfilling ?? 0) + 1
      const failures = value.attempt - value.losses - 1
      if (typeof value.error === 'string' && failures > (troubles.retrying?.failures ?? 0))
        troubles.retrying = { failures, error: value.error, run: value.run, lane: value.lane }
    }
  }
  const stranded = nowMs === undefined ? undefined : findStrandedRun(index, name, nowMs)
  return { ...troubles, ...(stranded && { stranded }) }
}

function findStrandedRun(index: LiveIndex, name: string, nowMs: number): Troubles['stranded'] {
  const job = index.jobs.get(name)!.value
  const assignment = index.placement.assign(job)
  // A job without any node has a finding of its own.
  if (assignment.eligible.length === 0) return undefined
  let latest: Troubles['stranded']
  for (const { id, openRuns, markers } of index.lanesOf(name)) {
    if (assignment.lanes.get(id.lane)?.length) continue
    for (const open of openRuns.values()) {
      const { run, dueMs, scheduledMs } = open.value
      const isTaken = markers.has(run) || (isSharedLane(job, id.lane) && isOwed(open))
      if (!isTaken && nowMs > dueMs + STRANDED_MS_MIN && scheduledMs > (latest?.scheduledMs ?? 0))
        latest = { lane: id.lane, scheduledMs }
    }
  }
  return latest
}
