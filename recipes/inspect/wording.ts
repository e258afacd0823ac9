/** Formats durations, times and counts for people. The commands and the dashboard's page share it. */

import { DROP_CAUSES, type DroppedTicks } from '../cron/store/dropped-ticks.js'
import type { RunRecord } from '../cron/store/records.js'
import { isNamedAsRepair } from '../cron/store/rows.js'
import type { QueueLimits } from '../queue/store/limits.js'
import type { Contender, JobSummary, ShardSetSummary } from './summaries.js'

const UNITS = [
  ['d', 86_400],
  ['h', 3_600],
  ['m', 60],
] as const

/** Formats a duration such as `250ms`, `42s`, `3m` or `2h5m`. */
export function formatSpan(ms: number): string {
  if (ms < 1_000) return `${Math.max(0, Math.round(ms))}ms`
  const seconds = Math.floor(ms / 1_000)
  const at = UNITS.findIndex(([, size]) => seconds >= size)
  if (at < 0) return `${seconds}s`
  const [[unit, size], smaller] = [UNITS[at]!, UNITS[at + 1]]
  const rest = smaller && Math.floor((seconds % size) / smaller[1])
  return `${Math.floor(seconds / size)}${unit}${rest ? `${rest}${smaller[0]}` : ''}`
}

/** Formats a time as `3m ago`, `in 2h5m`, `now` or `unknown`. */
export function formatWhen(timeMs: number | undefined, nowMs: number): string {
  if (timeMs === undefined || !Number.isFinite(timeMs)) return 'unknown'
  if (Math.abs(timeMs - nowMs) < 1_000) return 'now'
  return timeMs < nowMs ? `${formatSpan(nowMs - timeMs)} ago` : `in ${formatSpan(timeMs - nowMs)}`
}

/** Formats since when a contender has held a lock or waited for it, such as `at most 3m ago`. */
export function formatSince(
  { sinceMs, isGrantUnknown }: Pick<Partial<Contender>, 'sinceMs' | 'isGrantUnknown'>,
  nowMs: number,
): string {
  const when = formatWhen(sinceMs, nowMs)
  return isGrantUnknown && when.endsWith(' ago') ? `at most ${when}` : when
}

/** Formats a number with its noun, such as `1 item` or `2 items`. */
export function countOf(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

/** Says in a sentence which ticks did not run, and why. */
export function describeDropped(
  { cause, fromMs, toMs, count }: DroppedTicks,
  formatTime: (timeMs: number) => string,
): string {
  const [first, last] = [fromMs, toMs].map((ms) => formatTime(ms))
  const ticks =
    count > 1 ? `${count} ticks from ${first} to ${last} were` : `The tick of ${first} was`
  return `${ticks} ${DROP_CAUSES[cause].outcome}, because ${DROP_CAUSES[cause].reason}.`
}

/** Says what a request for a repair has done. */
export function describeRerun({ name, runs }: { name: string; runs: number }): string {
  return runs > 0
    ? `Requested ${countOf(runs, 'run')} of '${name}'.`
    : `Nothing to run: each time of that row of '${name}' has succeeded, waits or is running.`
}

/** Puts the series of dropped ticks between the runs of a history, newest first. A repair counts from its start. */
export function mergeHistory<
  Run extends Pick<RunRecord, 'run' | 'scheduledMs' | 'startedMs'>,
  Ticks extends DroppedTicks,
>(runs: readonly Run[], dropped: readonly Ticks[]): (Run | Ticks)[] {
  const toTime = (row: Run | DroppedTicks) => {
    if ('fromMs' in row) return row.fromMs
    return isNamedAsRepair(row.run) ? row.startedMs : row.scheduledMs
  }
  return [...runs, ...dropped].sort((a, b) => toTime(b) - toTime(a))
}

/** Returns a warning if a trigger of this job would be skipped now, or else no line. */
export function warnIfSkipped({ job: { overlap }, running }: JobSummary): string[] {
  if (overlap !== 'skip' || running.length === 0) return []
  return [
    'A run is still active, so this one is likely to be skipped. Try again when it has ended.',
  ]
}

/** A few words for each kind of problem of a set of shards. */
export const SHARD_PROBLEMS = {
  shard: 'failing',
  handover: 'does not stop',
  shards: 'cannot take shards',
  unowned: 'without an owner',
} as const

/** Formats the smallest and the largest share of a set, such as `3 to 4`. Empty without instances. */
export function formatShares({ shares }: Pick<ShardSetSummary, 'shares'>): string {
  const sizes = shares.map(({ shards }) => shards).sort((a, b) => a - b)
  return [...new Set([sizes[0], sizes.at(-1)])].join(' to ')
}

/** Describes the limits of a queue, such as `10 at a time, 5 per 1s`. */
export function formatLimits({ concurrency, groupConcurrency, rate }: QueueLimits): string {
  const parts = [
    concurrency && `${concurrency} at a time`,
    groupConcurrency && `${groupConcurrency} per group`,
    rate && `${rate.limit} per ${rate.intervalMs / 1_000}s`,
  ]
  return parts.filter(Boolean).join(', ') || 'none'
}
