/**
 * Ticks that did not run. Consecutive ones with the same cause form a series, which has one key. A series
 * ends at a pause and at a change of the schedule, so that a repair can list its ticks.
 *
 * The step that drops ticks writes their series, and keeps it in the lane's counter until a run starts,
 * so that the next step can extend it without a read. Series are pruned with the runs before them.
 */

/** The part of `Ticks` that this file needs. The dashboard's page imports it. */
type Ticks = Record<'next' | 'previous', (ms: number) => number | undefined>

/** Each cause, the outcome of its ticks, and its words for people. */
export const DROP_CAUSES = {
  late: {
    outcome: 'missed',
    reason: 'no instance could start it in time',
    remedy: 'The options catchUp and windowMs say how late a tick may run.',
  },
  paused: {
    outcome: 'missed',
    reason: 'the job was paused',
    remedy: 'Trigger the job, or use backfill.',
  },
  overlap: {
    outcome: 'skipped',
    reason: 'an earlier run had not ended',
    remedy: 'See the options overlap and handlerTimeoutMs.',
  },
  replaced: {
    outcome: 'skipped',
    reason: 'a later tick replaced it while it waited',
    remedy: 'See the option overlap.',
  },
  rescheduled: {
    outcome: 'skipped',
    reason: 'the schedule changed before it started',
    remedy: 'The new schedule does not have that time.',
  },
  cancelled: {
    outcome: 'cancelled',
    reason: 'it was cancelled while it waited',
    remedy: 'Trigger the job, or use backfill.',
  },
} as const

/** Consecutive ticks or requested runs of a job that did not start, for one cause. */
export interface DroppedTicks {
  /**
   * - `late`: no node could start them in time; see the option `catchUp`.
   * - `paused`: they came due during a pause.
   * - `overlap`: an earlier run had not ended; see the option `overlap`.
   * - `replaced`: a later tick replaced them while they waited.
   * - `rescheduled`: the schedule changed before they started, and no longer has them.
   * - `cancelled`: `Cron.cancel` has stopped them while they waited.
   */
  readonly cause: 'late' | 'paused' | 'overlap' | 'replaced' | 'rescheduled' | 'cancelled'
  /** Scheduled times of the first and the last of them, in milliseconds since 1970. */
  readonly fromMs: number
  readonly toMs: number
  /** Their number. One gap counts as at most 1,000. */
  readonly count: number
}

/** Dropped ticks as a row of a job's history. */
export interface DroppedRow extends DroppedTicks {
  /** Set if each tick runs on several nodes, and only this part did not. */
  readonly lane?: string
}

/** A series as it is stored. */
export interface DroppedSeries extends DroppedTicks {
  /** The scheduled time after which its key is named. */
  readonly keyMs: number
  /** If that time is older than the job's schedule, when the schedule was set. It is in the key too. */
  readonly setMs?: number
  /** `ticks` of the counter. If a stored counter has another value, a run has followed the series. */
  readonly ticks: number
}

const COUNT_MAX = 1_000

/** Describes the ticks between two times, both excluded. Returns undefined if there is none. */
export function summarizeTicks(
  ticks: Ticks,
  afterMs: number,
  beforeMs: number,
  cause: DroppedTicks['cause'],
): DroppedTicks | undefined {
  const fromMs = ticks.next(afterMs)
  let count = 0
  for (let ms = fromMs; ms !== undefined && ms < beforeMs && count < COUNT_MAX; ms = ticks.next(ms))
    count++
  return count > 0 ? { cause, fromMs: fromMs!, toMs: ticks.previous(beforeMs)!, count } : undefined
}

/** Divides dropped ticks after each of the times `breaksMs`. */
export function splitTicks(
  ticks: Ticks,
  drop: DroppedTicks | undefined,
  breaksMs: readonly number[],
): DroppedTicks[] {
  if (drop === undefined) return []
  const inner = breaksMs.filter((ms) => drop.fromMs <= ms && ms < drop.toMs).sort((a, b) => a - b)
  if (inner.length === 0) return [drop]
  const bounds = [drop.fromMs - 1, ...inner.map(Math.floor), drop.toMs]
  return bounds
    .slice(1)
    .flatMap((ms, i) => summarizeTicks(ticks, bounds[i]!, ms + 1, drop.cause) ?? [])
}

/** Returns the series of a lane that no run has followed. */
export function findOpenSeries(
  state: { readonly dropped?: DroppedSeries | undefined; readonly ticks: number } | undefined,
): DroppedSeries | undefined {
  return state?.dropped?.ticks === state?.ticks ? state?.dropped : undefined
}

/**
 * Returns the series to write, oldest first.
 *
 * @param ticks of the counter after the step.
 * @param hasGap whether the ticks at two times do not follow each other.
 * @param setMs when the schedule was set. An older time may already have a series with the same cause.
 */
export function extendSeries(
  open: DroppedSeries | undefined,
  drops: readonly DroppedTicks[],
  ticks: number,
  hasGap: (fromMs: number, toMs: number) => boolean,
  setMs = 0,
): DroppedSeries[] {
  const all: DroppedSeries[] = []
  for (const drop of drops) {
    const last = all.at(-1) ?? open
    if (
      last?.cause !== drop.cause ||
      hasGap(Math.min(last.toMs, drop.toMs), Math.max(last.fromMs, drop.fromMs))
    )
      all.push({ ...drop, keyMs: drop.fromMs, ticks, ...(drop.fromMs < setMs && { setMs }) })
    else {
      const [fromMs, toMs] = [Math.min(last.fromMs, drop.fromMs), Math.max(last.toMs, drop.toMs)]
      all.splice(-1, 1, { ...last, fromMs, toMs, count: last.count + drop.count, ticks })
    }
  }
  return all
}

/** Returns undefined for a value that this version does not understand. */
export function toDroppedTicks(stored: unknown): DroppedTicks | undefined {
  const { cause, fromMs, toMs, count } = Object(stored)
  const isValid = Object.hasOwn(DROP_CAUSES, cause) && [fromMs, toMs, count].every(Number.isFinite)
  return isValid ? { cause, fromMs, toMs, count } : undefined
}
