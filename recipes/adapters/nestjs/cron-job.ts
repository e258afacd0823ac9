/** The arguments of `@Cron()`, and the job for which they stand. */

import { describeValue, invalidArgument } from '../../../client/internal.js'
import { createJob } from '../../coordinator/declared-job.js'
import type { JobOptions } from '../../coordinator/options.js'
import { toPlainJob } from '../../cron/store/check-job.js'
import { DEFAULTS } from '../../cron/store/job.js'
import { createJobRecord } from '../../cron/store/job-record.js'
import { createTicks, type Ticks } from '../../cron/store/ticks.js'
import { translateNestZone } from './cron-zone.js'

/** A cron expression, or the time of a single run as a `Date` or as a `DateTime` of Luxon. */
export type CronTime = string | Date | { toJSDate(): Date }

/** Options for `@Cron()`: those of `@nestjs/schedule`, and those of `Coordinator.schedule`. */
export interface CronOptions extends JobOptions {
  /** Name of the job. Default: `<class>.<method>`. */
  readonly name?: string | undefined
  /** IANA time zone of the schedule. Default: the zone of this process. */
  readonly timeZone?: string | undefined
  /**
   * Offset from UTC in minutes, instead of `timeZone`.
   *
   * It is a multiple of 60 from -720 to 840, or the offset of a zone without daylight saving time,
   * such as 330.
   */
  readonly utcOffset?: number | undefined
  /** Whether this instance leaves the job out until its `start()` is called. Default: false. */
  readonly disabled?: boolean | undefined
  /** Whether to skip ticks while a run is active on any instance. Default: false. */
  readonly waitForCompletion?: boolean | undefined
  /** Time from the start until this instance takes part in the job, in milliseconds. Default: 0. */
  readonly initialDelay?: number | undefined
  /** Has no effect: the connection to the cluster keeps the process alive. */
  readonly unrefTimeout?: boolean | undefined
  /** Has no effect: a tick may be a minute late. */
  readonly threshold?: number | undefined
}

/** Returns the ticks of a job. @throws {ConclaveError} `invalid-argument`. */
export function toTicks(name: string, time: CronTime, given: CronOptions): Ticks {
  const { job } = toPlainJob(createJob(name, ...toSchedule(time, given)))
  return createTicks(createJobRecord(job, 0, undefined))
}

/**
 * Returns the arguments for `Coordinator.schedule`.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function toSchedule(time: CronTime, given: CronOptions): [string, JobOptions] {
  const { name, disabled, initialDelay, unrefTimeout, threshold, ...others } = given
  const { timeZone, utcOffset, waitForCompletion, ...job } = others
  const hasCatchUp = (job.catchUp ?? job.graceMs ?? job.windowMs) !== undefined
  const options: JobOptions = {
    ...(!waitForCompletion && { overlap: 'allow' }),
    timeZone: translateNestZone(timeZone, utcOffset),
    ...job,
    dialect: job.dialect ?? 'npm-cron',
    // `@nestjs/schedule` does not make up for downtime. The minute covers a failover.
    ...(!hasCatchUp && { catchUp: 'all', windowMs: DEFAULTS.graceMs }),
  }
  if (typeof time === 'string') return [time, options]
  const date = (time as { toJSDate?(): Date } | undefined)?.toJSDate?.() ?? (time as Date)
  // Unlike a job with `runAtMs`, this one does not run if its time has passed at the start. A
  // pause still only delays it.
  if (Number.isFinite(date?.getTime?.())) return [`@at ${date.toISOString()}`, options]
  throw invalidArgument(`The time must be a cron expression or a Date, not ${describeValue(time)}.`)
}
