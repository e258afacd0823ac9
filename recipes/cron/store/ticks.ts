/**
 * Computes the ticks of a job, which are its scheduled times, from `schedule` or `runAtMs`. Only
 * ticks at or after `startMs` and before `endMs` count.
 */

import { nameHash } from '../schedule/name-hash.js'
import { parseSchedule } from '../schedule/schedule.js'
import type { JobRecord } from './job.js'

/** Ticks in milliseconds since 1970. */
export interface Ticks {
  /** Returns the first tick after a time. */
  next(afterMs: number): number | undefined
  /** Returns the last tick before a time. */
  previous(beforeMs: number): number | undefined
}

const NEVER: Ticks = { next: () => undefined, previous: () => undefined }

/** @throws {ConclaveError} `invalid-argument`: the expression or the time zone is invalid. */
export function createTicks(job: JobRecord): Ticks {
  const { startMs = Number.NEGATIVE_INFINITY, endMs = Number.POSITIVE_INFINITY } = job
  const ticks = createUnboundedTicks(job)
  return {
    next(afterMs) {
      const tickMs = ticks.next(Math.max(afterMs, startMs - 1))
      return tickMs === undefined || tickMs >= endMs ? undefined : tickMs
    },
    previous(beforeMs) {
      const tickMs = ticks.previous(Math.min(beforeMs, endMs))
      return tickMs === undefined || tickMs < startMs ? undefined : tickMs
    },
  }
}

/**
 * Returns the time at which a tick runs, including jitter. The result is the same on every node,
 * and earlier than the next tick.
 */
export function computeStartMs(
  { name, jitterMs = 0 }: JobRecord,
  ticks: Ticks,
  tickMs: number,
): number {
  if (jitterMs === 0) return tickMs
  const roomMs = (ticks.next(tickMs) ?? Number.POSITIVE_INFINITY) - tickMs
  return tickMs + (nameHash(`${name} ${tickMs}`) % Math.min(jitterMs + 1, roomMs))
}

/** Returns the next `count` ticks after a time. */
export function listUpcomingTicks(ticks: Ticks, afterMs: number, count: number): number[] {
  const found: number[] = []
  for (let tickMs = ticks.next(afterMs); tickMs !== undefined; tickMs = ticks.next(tickMs)) {
    if (found.length >= count) break
    found.push(tickMs)
  }
  return found
}

function createUnboundedTicks({ name, schedule, timeZone, dst, runAtMs }: JobRecord): Ticks {
  if (runAtMs !== undefined)
    return {
      next: (afterMs) => (afterMs < runAtMs ? runAtMs : undefined),
      previous: (beforeMs) => (beforeMs > runAtMs ? runAtMs : undefined),
    }
  if (schedule === undefined) return NEVER
  return parseSchedule(schedule, {
    name,
    ...(timeZone !== undefined && { timeZone }),
    ...(dst !== undefined && { dst }),
  })
}
