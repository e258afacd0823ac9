/**
 * Computes the ticks of a job, which are its scheduled times, from `schedule` or `runAtMs`. Only
 * ticks at or after `startMs` and before `endMs` count.
 */

import { nameHash } from '../schedule/name-hash.js'
import { dependsOnName } from '../schedule/parse-field.js'
import { parsePlainSchedule } from '../schedule/schedule.js'
import type { CronJob } from './job.js'
import type { PausePeriod } from './records.js'

/** Ticks in milliseconds since 1970. */
export interface Ticks {
  /** Returns the first tick after a time. */
  next(afterMs: number): number | undefined
  /** Returns the last tick before a time. */
  previous(beforeMs: number): number | undefined
}

const NEVER: Ticks = { next: () => undefined, previous: () => undefined }

/** @throws {ConclaveError} `invalid-argument`: the expression or the time zone is invalid. */
export function createTicks(job: CronJob): Ticks {
  return applyBounds(job, createUnboundedTicks(job))
}

/** Parses each schedule once for all jobs that have it, and keeps it as long as one of them. */
export class SharedTicks {
  readonly #entries = new Map<string, { readonly ticks: Ticks; jobs: number }>()

  /** Same as {@link createTicks}. Call {@link release} when the job is gone. */
  acquire(job: CronJob): Ticks {
    const key = toScheduleKey(job)
    if (key === undefined) return createTicks(job)
    const entry = this.#entries.get(key) ?? { ticks: createUnboundedTicks(job), jobs: 0 }
    if (entry.jobs++ === 0) this.#entries.set(key, entry)
    return applyBounds(job, entry.ticks)
  }

  release(job: CronJob): void {
    const key = toScheduleKey(job)
    if (key !== undefined && --this.#entries.get(key)!.jobs === 0) this.#entries.delete(key)
  }
}

/** Returns undefined if no other job can have the same ticks. */
function toScheduleKey({ schedule, timeZone, dst, runAtMs }: CronJob): string | undefined {
  if (schedule === undefined || runAtMs !== undefined || dependsOnName(schedule)) return undefined
  return `${dst} ${timeZone} ${schedule}`
}

function applyBounds({ startMs, endMs }: CronJob, ticks: Ticks): Ticks {
  if (startMs === undefined && endMs === undefined) return ticks
  return new BoundedTicks(ticks, startMs ?? 0, endMs ?? Number.POSITIVE_INFINITY)
}

class BoundedTicks implements Ticks {
  readonly #ticks: Ticks
  readonly #startMs: number
  readonly #endMs: number

  constructor(ticks: Ticks, startMs: number, endMs: number) {
    this.#ticks = ticks
    this.#startMs = startMs
    this.#endMs = endMs
  }

  next(afterMs: number): number | undefined {
    const tickMs = this.#ticks.next(Math.max(afterMs, this.#startMs - 1))
    return tickMs === undefined || tickMs >= this.#endMs ? undefined : tickMs
  }

  previous(beforeMs: number): number | undefined {
    const tickMs = this.#ticks.previous(Math.min(beforeMs, this.#endMs))
    return tickMs === undefined || tickMs < this.#startMs ? undefined : tickMs
  }
}

/** Leaves out the ticks that were due during pauses. */
export function excludePeriods(ticks: Ticks, periods: readonly PausePeriod[]): Ticks {
  const findPeriod = (tickMs: number | undefined) =>
    periods.find(([fromMs, toMs]) => tickMs !== undefined && fromMs < tickMs && tickMs <= toMs)
  const excluding: Ticks = {
    next(afterMs) {
      const tickMs = ticks.next(afterMs)
      const period = findPeriod(tickMs)
      return period === undefined ? tickMs : excluding.next(period[1])
    },
    previous(beforeMs) {
      const tickMs = ticks.previous(beforeMs)
      const period = findPeriod(tickMs)
      return period === undefined ? tickMs : excluding.previous(Math.floor(period[0]) + 1)
    },
  }
  return excluding
}

/**
 * Returns the time at which a tick runs, including jitter. The result is the same on every node,
 * and earlier than the next tick.
 */
export function computeStartMs(
  { name, jitterMs = 0 }: CronJob,
  ticks: Ticks,
  tickMs: number,
): number {
  if (jitterMs === 0) return tickMs
  const roomMs = (ticks.next(tickMs) ?? Number.POSITIVE_INFINITY) - tickMs
  return tickMs + (nameHash(`${name} ${tickMs}`) % Math.min(jitterMs + 1, roomMs))
}

/** Whether a time is one of the ticks. */
export function hasTick(ticks: Ticks, ms: number): boolean {
  return ticks.next(ms - 1) === ms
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

function createUnboundedTicks({ name, schedule, timeZone, dst, runAtMs }: CronJob): Ticks {
  if (runAtMs !== undefined) return new SingleTick(runAtMs)
  if (schedule === undefined) return NEVER
  return parsePlainSchedule(schedule, {
    name,
    ...(timeZone !== undefined && { timeZone }),
    ...(dst !== undefined && { dst }),
  })
}

class SingleTick implements Ticks {
  readonly #atMs: number

  constructor(atMs: number) {
    this.#atMs = atMs
  }

  next(afterMs: number): number | undefined {
    return afterMs < this.#atMs ? this.#atMs : undefined
  }

  previous(beforeMs: number): number | undefined {
    return beforeMs > this.#atMs ? this.#atMs : undefined
  }
}
