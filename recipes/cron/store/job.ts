/** Jobs as programs define them and as they are stored. */

import { json } from '../../../client/index.js'
import type { CronDialect, DstRule } from '../schedule/schedule.js'

/** Properties of a node, such as `{ role: 'web', zone: 'a' }`. */
export type NodeTags = Readonly<Record<string, string>>

/** Values of options, and their spelling in records. Options accept that spelling too. */
const STORED_SPELLINGS = {
  'buffer-one': 'bufferOne',
  'buffer-all': 'bufferAll',
  'cancel-other': 'cancelOther',
  'terminate-other': 'terminateOther',
  'mark-lost': 'markLost',
} as const
type Spellings = typeof STORED_SPELLINGS

/** Returns the value of `overlap` or `recover` as records spell it, which every version reads. */
export function toStoredSpelling<T extends string>(value: T) {
  const stored =
    Object.hasOwn(STORED_SPELLINGS, value) && STORED_SPELLINGS[value as keyof Spellings]
  return (stored || value) as T extends keyof Spellings ? Spellings[T] : T
}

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
  | 'buffer-one'
  | 'buffer-all'
  | 'cancel-other'
  | 'terminate-other'
  | OverlapPolicy

/** An {@link OverlapOption} as records spell it. */
export type OverlapPolicy =
  | 'skip'
  | 'bufferOne'
  | 'bufferAll'
  | 'cancelOther'
  | 'terminateOther'
  | 'allow'

/**
 * What happens to ticks that no node ran in time.
 *
 * - `skip`: the latest tick runs if it is at most `graceMs` late, not counting jitter.
 * - `one`: the latest tick runs if it is at most `windowMs` late.
 * - `all`: the ticks that are at most `windowMs` late run, one at a time, oldest first. If there
 *   are more than `catchUpMax`, only the latest ones run.
 */
export type CatchUp = 'skip' | 'one' | 'all'

/** The retry options of a job as its record stores them, and as the older option `retry` takes them. */
export interface RetryPolicy {
  /** Maximum number of attempts per run, from 1 to 1000. Default: no limit. */
  readonly attemptsMax?: number
  /**
   * Delay before the second attempt, in milliseconds. It doubles with each attempt. Default: 1000.
   */
  readonly backoffMinMs?: number
  /** Longest delay, in milliseconds. Default: 60,000, or `backoffMinMs` if that is greater. */
  readonly backoffMaxMs?: number
  /** @deprecated Use `attemptsMax`. */
  readonly attempts?: number
  /** @deprecated Use `backoffMinMs`. */
  readonly minMs?: number
  /** @deprecated Use `backoffMaxMs`. */
  readonly maxMs?: number
}

/** Makes a job run each time another job has finished. */
export interface JobAfter {
  readonly job: string
  /**
   * Outcome of the other job after which this one runs. `failure` stands for any outcome except
   * `success`; `end` stands for any outcome. Default: `success`.
   */
  readonly on?: 'success' | 'failure' | 'end'
}

/**
 * A job. It runs at the ticks of its `schedule`, once at `runAtMs`, after another job, or when
 * triggered.
 */
export interface CronJob {
  /** Must not contain `/` or `@`. */
  readonly name: string
  /** Cron expression; see `parseSchedule`. */
  readonly schedule?: string
  /**
   * The scheduler for which `schedule` was written. The job is stored with the `unix` expression
   * for the same times. Default: `unix`, with a warning about signs of another dialect.
   */
  readonly dialect?: CronDialect
  /**
   * IANA time zone of the schedule. Default: that of its prefix `CRON_TZ=`, or else UTC.
   *
   * Abbreviations such as `BST` are refused. A stored job that has one runs as before, and `put`
   * accepts it as long as the zone stays the same. Both log a warning.
   */
  readonly timeZone?: string
  /** What happens to fixed times of day when the clocks change. Default: `debian`. */
  readonly dst?: DstRule
  /** When to run once, in milliseconds since 1970. */
  readonly runAtMs?: number
  /**
   * Delay from the put to the single run, in milliseconds. Until the run starts, a put with the
   * same delay keeps the time, and another delay moves it. Afterwards, a put runs the job again
   * only with `removeWhenDone`.
   * A negative value means now.
   */
  readonly runInMs?: number
  /**
   * Whether to remove a job with `runAtMs` or `runInMs` once it has run. A job that did not succeed
   * stays until its history expires. A put after the run has started runs the job again. Default:
   * false.
   */
  readonly removeWhenDone?: boolean
  /** Runs the job each time another job ends, for at most 1000 jobs after one run. */
  readonly after?: JobAfter
  /** Name of the handler. Default: the job's name. */
  readonly handler?: string
  /** Passed to the handler. Must be representable in JSON. */
  readonly data?: unknown
  /**
   * Number of nodes on which each tick runs, or `all` for every node that can run the job. Default:
   * 1.
   */
  readonly nodes?: number | 'all'
  /** Tags that a node must have to run the job. */
  readonly tags?: NodeTags
  /**
   * What happens to a run that is due while an earlier one is active. Default: `skip`; the tick of
   * a job with `runAtMs` or `runInMs` waits.
   *
   * So a handler can put its own job again: with a new `runAtMs`, or with `runInMs` and
   * `removeWhenDone`.
   */
  readonly overlap?: OverlapOption
  /**
   * What happens to ticks that no node ran in time. Default: `skip`; a job with `runAtMs` or
   * `runInMs` runs however late it is.
   */
  readonly catchUp?: CatchUp
  /** How late a tick may run with `catchUp: 'skip'`, in milliseconds. Default: 60,000. */
  readonly graceMs?: number
  /** How late a tick may run with `catchUp: 'one'` or `'all'`, in milliseconds. Default: a day. */
  readonly windowMs?: number
  /** Maximum number of missed ticks that run with `catchUp: 'all'`. Default: 100. */
  readonly catchUpMax?: number
  /**
   * What happens to a run whose node is lost. `mark-lost` records it as lost, so a tick runs at
   * most once; `rerun` starts it again, so a tick runs at least once. Default: `mark-lost`.
   */
  readonly recover?: 'mark-lost' | 'rerun' | 'markLost'
  /**
   * Maximum number of attempts per run, from 1 to 1000. Default: 1, so a failed run is not retried;
   * no limit if `backoffMinMs` or `backoffMaxMs` is set.
   */
  readonly attemptsMax?: number
  /** Delay before the second attempt, in milliseconds. It doubles with each attempt. Default: 1000. */
  readonly backoffMinMs?: number
  /**
   * Longest delay between two attempts, in milliseconds. Default: 60,000, or `backoffMinMs` if that
   * is greater.
   */
  readonly backoffMaxMs?: number
  /** Time limit for one attempt, in milliseconds. After that, its signal aborts. Default: none. */
  readonly handlerTimeoutMs?: number
  /** @deprecated Use `attemptsMax`, `backoffMinMs` and `backoffMaxMs`. */
  readonly retry?: RetryPolicy
  /** @deprecated Use `handlerTimeoutMs`. */
  readonly timeoutMs?: number
  /**
   * Delays each tick by up to this many milliseconds, but not beyond the next tick. The delay of a
   * tick is the same on every node. Default: 0.
   */
  readonly jitterMs?: number
  /** No ticks before this time, in milliseconds since 1970. */
  readonly startMs?: number
  /** No ticks at or after this time, in milliseconds since 1970. */
  readonly endMs?: number
  /** Maximum number of ticks over the job's lifetime. Default: no limit. */
  readonly runsMax?: number
  /** Whether to pause the job after a failed run. Default: false. */
  readonly pauseOnFailure?: boolean
  /**
   * Number of runs kept in the history. 0 keeps none. Default: 100.
   *
   * At times, up to 8 more exist.
   */
  readonly historyMax?: number
  /**
   * How long runs are kept after their end, in milliseconds. Default: 7 days.
   *
   * While any node of the group is running, older runs are deleted within about a minute.
   */
  readonly historyAgeMs?: number
}

/**
 * The call to `put` that set a job's current schedule. The first release neither writes nor reads
 * this field.
 */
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
  /** The value of `runInMs`. Version 0.1 does not write it. */
  readonly delayMs?: number
}

/**
 * A job as stored. The record keeps the time limit in `timeoutMs` and the retry options in `retry`.
 * A job from `Cron.jobs` also has them under their current names, which are not enumerable.
 */
export interface JobRecord extends Omit<CronJob, 'runInMs' | 'dialect'> {
  readonly overlap?: OverlapPolicy
  readonly recover?: 'markLost' | 'rerun'
  /** When the job was first put or its schedule last changed. Only later ticks are due. */
  readonly sinceMs: number
  /**
   * The call to `put` that set the current schedule. Absent in records that the first release
   * wrote.
   */
  readonly times?: ScheduleChange
  /**
   * Set if a coordinator declares the job: a digest of its options, and those of the declarations
   * that it has replaced, newest first.
   */
  readonly declaration?: { readonly digest: string; readonly replaced: readonly string[] }
}

export const jobCodec = json<JobRecord>()

const DAY_MS = 86_400_000

export const DEFAULTS = {
  nodes: 1,
  overlap: 'skip',
  catchUp: 'skip',
  graceMs: 60_000,
  windowMs: DAY_MS,
  catchUpMax: 100,
  recover: 'markLost',
  jitterMs: 0,
  historyMax: 100,
  historyAgeMs: 7 * DAY_MS,
} as const satisfies Partial<CronJob>
