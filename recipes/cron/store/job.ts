/** Jobs as programs define them, and their records. */

import type { CronDialect, DstRule } from '../schedule/schedule.js'

/** Properties of a node, such as `{ role: 'web', zone: 'a' }`. */
export type NodeTags = Readonly<Record<string, string>>

/**
 * What happens to a run that is due while an earlier run of the job is active.
 *
 * - `skip`: it does not run.
 * - `buffer-one`: it runs after the active one; at most one run waits.
 * - `buffer-all`: it runs after the active one; at most 100 runs wait.
 * - `cancel-other`: the active run's signal aborts, and the due run starts when the active one has
 *   ended.
 * - `terminate-other`: the active run loses its claim, and the due run starts at once.
 * - `allow`: both run; at most 100 runs are active.
 */
export type OverlapOption =
  'skip' | 'buffer-one' | 'buffer-all' | 'cancel-other' | 'terminate-other' | 'allow'

/**
 * What happens to ticks that no node ran in time.
 *
 * - `skip`: the latest tick runs if it is at most `graceMs` late, not counting jitter.
 * - `one`: the latest tick runs if it is at most `windowMs` late.
 * - `all`: the latest `catchUpMax` ticks run, one at a time, oldest first. `windowMs` can limit how
 *   late they may be.
 */
export type CatchUp = 'skip' | 'one' | 'all'

/** Makes a job run each time another job has finished. */
export interface JobAfter {
  readonly job: string
  /**
   * Outcome of the other job after which this one runs. `failure` stands for any outcome except
   * `success`; `end` stands for any outcome. Default: `success`.
   */
  readonly on?: 'success' | 'failure' | 'end' | undefined
}

/**
 * A job. It runs at the ticks of its `schedule`, once at `runAtMs`, after another job, or when
 * triggered.
 */
export interface CronJob<Data = unknown> {
  /** Name of the job, of at most 4,096 bytes. */
  readonly name: string
  /** Cron expression, or a nickname such as `@daily`; see `parseSchedule`. */
  readonly schedule?: string | undefined
  /**
   * The scheduler for which the expression was written: `unix`, `quartz`, `aws`, `spring`,
   * `node-cron` or `npm-cron`. Default: `unix`.
   *
   * Without it, signs of another dialect cause a warning. The job is stored with the `unix`
   * expression for the same times.
   */
  readonly dialect?: CronDialect | undefined
  /**
   * IANA time zone of the schedule. Default: that of its prefix `CRON_TZ=`, or else UTC.
   *
   * Abbreviations such as `BST` are refused. A stored job that has one runs as before, and `put`
   * accepts it as long as the zone stays the same. Both log a warning.
   */
  readonly timeZone?: string | undefined
  /**
   * What happens to a fixed time of day when daylight saving time begins or ends: `debian`, `skip`
   * or `twice`. Default: `debian`.
   */
  readonly dst?: DstRule | undefined
  /** When to run once, in milliseconds since 1970. */
  readonly runAtMs?: number | undefined
  /**
   * Delay after which the job runs once, in milliseconds.
   *
   * A negative value means now. Until the run starts, a put with the same delay keeps the time, and
   * another delay moves it. Afterwards, a put runs the job again only with `removeWhenDone`.
   */
  readonly runInMs?: number | undefined
  /**
   * Whether to remove a job with `runAtMs` or `runInMs` once its run has succeeded. Default: false.
   *
   * A job that did not succeed stays until its history expires. A put after the run has started
   * runs the job again.
   */
  readonly removeWhenDone?: boolean | undefined
  /**
   * With `{ job, on }`, this job runs whenever a run of the other job has ended. `on` is `success`
   * (default), `failure` or `end`.
   *
   * The other job's retries come first. One run starts at most 1000 jobs.
   */
  readonly after?: JobAfter | undefined
  /** Name of the handler. Default: the job's name. */
  readonly handler?: string | undefined
  /** A JSON value that the handler receives as `data`. */
  readonly data?: Data | undefined
  /**
   * Number of nodes on which each tick runs, or `all` for every node that can run the job. Default:
   * 1.
   *
   * If fewer nodes can run the job, the tick runs on those. If a node leaves, the others take its
   * repeats, retries and buffered runs, so one node can run several parts of a tick. With `all`, no
   * node stands in for another.
   */
  readonly nodes?: number | 'all' | undefined
  /** Tags that a node must have to run the job. */
  readonly tags?: NodeTags | undefined
  /**
   * What happens to a tick while an earlier run is active. Default: a repeating tick is skipped
   * behind an earlier tick, and otherwise waits.
   *
   * A handler can therefore put its own job again: with a new `runAtMs`, or with `runInMs` and
   * `removeWhenDone`.
   *
   * With `skip`, ticks that were due before the active run began wait instead, if `catchUp` is `all`
   * or the default. A run from `trigger` or `after` waits unless this option is set.
   * The limits of `buffer-one`, `buffer-all` and `allow` skip only scheduled ticks, and no run from
   * `trigger` or `backfill`. A run is active until its end is stored, so an outage can make it
   * overlap later ticks.
   */
  readonly overlap?: OverlapOption | undefined
  /**
   * Which late ticks still run: `skip`, `one` or `all`. Default: all ticks that are at most a minute
   * late, or else the latest one, up to a day late.
   *
   * `graceMs` alone means `skip`, and `windowMs` alone means `one`. Without this option, a job for a
   * single time runs however late it is.
   */
  readonly catchUp?: CatchUp | undefined
  /** How late a tick may run with `catchUp: 'skip'`, in milliseconds. Default: 60,000. */
  readonly graceMs?: number | undefined
  /** How late a tick may run, in milliseconds. Default: a day, but no limit with `catchUp: 'all'`. */
  readonly windowMs?: number | undefined
  /** Maximum number of missed ticks that run with `catchUp: 'all'`. Default: 100. */
  readonly catchUpMax?: number | undefined
  /**
   * What happens to a run whose node crashes: `mark-lost` records it as lost, and `rerun` starts it
   * again. Default: `rerun` if `attemptsMax` is above 1.
   *
   * A tick thus runs at most once with `mark-lost`, and at least once with `rerun`, which gives up
   * after ten repeats. If the response to a claim is lost together with the session, the run counts
   * as crashed although its handler was never called.
   */
  readonly recover?: 'mark-lost' | 'rerun' | undefined
  /**
   * Maximum number of attempts per run, from 1 to 1000. Default: 1, so a failed run is not retried;
   * 5 if `backoffMinMs` or `backoffMaxMs` is set.
   */
  readonly attemptsMax?: number | undefined
  /**
   * Delay before the second attempt, in milliseconds. It doubles with each attempt, and each delay
   * is shortened at random by up to half. Default: 1000.
   */
  readonly backoffMinMs?: number | undefined
  /**
   * Longest delay between two attempts, in milliseconds. Default: 60,000, or `backoffMinMs` if that
   * is greater.
   */
  readonly backoffMaxMs?: number | undefined
  /**
   * Timeout for one attempt, in milliseconds. After that, the signal aborts and the attempt counts
   * as failed. Default: no limit.
   */
  readonly handlerTimeoutMs?: number | undefined
  /**
   * Delays each tick by up to this many milliseconds, but not beyond the next tick. Default: 0.
   *
   * The delay of a tick is the same on every node.
   */
  readonly jitterMs?: number | undefined
  /** The job has no ticks before this time, in milliseconds since 1970. */
  readonly startMs?: number | undefined
  /** When ticks end, in milliseconds since 1970. From then on, no tick runs that is over a minute late. */
  readonly endMs?: number | undefined
  /**
   * Maximum number of ticks that run over the job's lifetime. Default: no limit.
   *
   * Retries, `trigger` and `backfill` do not count. With `nodes: 'all'`, the limit applies to each
   * node.
   */
  readonly runsMax?: number | undefined
  /** Whether to pause the job when the last attempt of a run fails or times out. Default: false. */
  readonly pauseOnFailure?: boolean | undefined
  /**
   * Number of runs kept in the history. 0 keeps none. Default: 100.
   *
   * At times, up to 8 more exist. The runs that ended first are deleted first.
   */
  readonly historyMax?: number | undefined
  /**
   * How long runs are kept after their end, in milliseconds. Default: 7 days.
   *
   * While any node of the group is running, runs are deleted within about a minute of that age.
   */
  readonly historyAgeMs?: number | undefined
}

/** The call to `put` that set a job's current schedule. */
export interface ScheduleChange {
  /** Wall clock of the client that called `put`, in milliseconds since 1970. */
  readonly atMs: number
  /**
   * Revision of the record that the call wrote. Absent in that record itself, which could not
   * contain its own revision.
   */
  readonly revision?: number
  /** Whether the job was put with `runInMs`. */
  readonly isDelay?: true
  /** The value of `runInMs`. Not every stored record has it. */
  readonly delayMs?: number
  /** The last four schedules before this one, and any with unhandled ticks, oldest first. */
  readonly earlier?: readonly EarlierSchedule[]
}

/** A schedule that has been replaced. */
export interface EarlierSchedule
  extends Pick<
    JobRecord,
    | 'schedule'
    | 'timeZone'
    | 'dst'
    | 'runAtMs'
    | 'startMs'
    | 'endMs'
    | 'runsMax'
    | 'nodes'
    | 'windowMs'
    | 'sinceMs'
  > {
  /** Revision of the put that set it. */
  readonly revision: number
  /** When it was replaced, in milliseconds since 1970. */
  readonly untilMs: number
}

/** A job with the fields that a put adds. `jobCodec` stores it. */
export interface JobRecord extends Omit<CronJob, 'runInMs' | 'dialect'> {
  /** When the job was first put or its schedule last changed. Only later ticks are due. */
  readonly sinceMs: number
  /** The call to `put` that set the current schedule. Not every stored record has it. */
  readonly times?: ScheduleChange
  /**
   * Set if a coordinator declares the job: a digest of its options, and those of the declarations
   * that it has replaced, newest first. `atMs` is set if `reschedule` has stored it.
   */
  readonly declaration?: {
    readonly digest: string
    readonly replaced: readonly string[]
    readonly atMs?: number
  }
  /** The options as they were put, if the record has other names; see job-names.ts. */
  readonly spelling?: Pick<CronJob, 'name' | 'after'>
}

const DAY_MS = 86_400_000

export const DEFAULTS = {
  nodes: 1,
  overlap: 'skip',
  graceMs: 60_000,
  windowMs: DAY_MS,
  catchUpMax: 100,
  backoffMinMs: 1_000,
  backoffMaxMs: 60_000,
  jitterMs: 0,
  historyMax: 100,
  historyAgeMs: 7 * DAY_MS,
} as const satisfies Partial<CronJob>

/** Attempts per run of a job that sets only a backoff, as in a queue. */
const BACKOFF_ATTEMPTS = 5

/** Adds the options that a job's other options imply. They are stored, so every release obeys them. */
export function withImpliedOptions(job: CronJob): CronJob {
  const hasOnlyWindow = job.windowMs !== undefined && hasDefaultCatchUp(job)
  return {
    ...job,
    ...(hasOnlyWindow && { catchUp: 'one' }),
    ...(!Number.isFinite(getAttemptsMax(job)) && { attemptsMax: BACKOFF_ATTEMPTS }),
  }
}

/** Whether a job has only one tick. */
export function isSingle({ runAtMs, schedule = '' }: CronJob): boolean {
  return runAtMs !== undefined || /^\s*@at\s/i.test(schedule)
}

/** Whether a job has a schedule, and leaves its late ticks to the default of `catchUp`. */
export function hasDefaultCatchUp({ schedule, catchUp, graceMs }: CronJob): boolean {
  return schedule !== undefined && (catchUp ?? graceMs) === undefined
}

/** Returns what happens to a run whose node crashes. A job with retries is safe to repeat. */
export function getRecover(job: CronJob): NonNullable<CronJob['recover']> {
  return job.recover ?? (getAttemptsMax(job) > 1 ? 'rerun' : 'mark-lost')
}

/** Returns the maximum number of attempts per run. Up to 0.6, a backoff was stored without one. */
export function getAttemptsMax({ attemptsMax, backoffMinMs, backoffMaxMs }: CronJob): number {
  const hasBackoff = (backoffMinMs ?? backoffMaxMs) !== undefined
  return attemptsMax ?? (hasBackoff ? Number.POSITIVE_INFINITY : 1)
}
