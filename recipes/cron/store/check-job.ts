/** Checks jobs before they are stored. */

import {
  checkBoolean,
  checkInteger,
  checkObject,
  checkOptions,
  checkString,
  describeValue,
  encodeJson,
  invalidArgument,
  messageOf,
  type OptionTable,
} from '../../../client/internal.js'
import { checkNotEmpty } from '../../core/checks/names.js'
import { toPlainSchedule } from '../schedule/schedule.js'
import { findTimeZone } from '../schedule/time-zone.js'
import { checkZoneName } from '../schedule/zone-names.js'
import {
  type CronJob,
  type JobAfter,
  type NodeTags,
  type OverlapOption,
  withImpliedOptions,
} from './job.js'
import { createTicks } from './ticks.js'

/** The options that both `Cron.put` and `Coordinator.schedule` take. */
export const JOB_OPTIONS = {
  dialect: true,
  timeZone: true,
  dst: true,
  data: true,
  nodes: true,
  overlap: true,
  catchUp: true,
  graceMs: true,
  windowMs: true,
  catchUpMax: true,
  recover: true,
  attemptsMax: true,
  backoffMinMs: true,
  backoffMaxMs: true,
  handlerTimeoutMs: true,
  jitterMs: true,
  startMs: true,
  endMs: true,
  runsMax: true,
  pauseOnFailure: true,
  historyMax: true,
  historyAgeMs: true,
} as const

const JOB_FIELDS: OptionTable<CronJob> = {
  name: true,
  schedule: true,
  runAtMs: true,
  runInMs: true,
  removeWhenDone: checkBoolean,
  after: true,
  handler: checkShortName,
  tags: true,
  ...JOB_OPTIONS,
}

const AFTER_OPTIONS: OptionTable<JobAfter> = { job: true, on: true }

/** A transaction has a name in many keys, and must fit into a request. */
const NAME_BYTES_MAX = 4_096
const NODES_MAX = 1_000
const ATTEMPTS_MAX = 1_000
const CATCH_UP_MAX = 1_000

const OVERLAP_OPTIONS: readonly OverlapOption[] = [
  'skip',
  'buffer-one',
  'buffer-all',
  'cancel-other',
  'terminate-other',
  'allow',
]

/**
 * Checks a job, and returns a copy whose schedule has no dialect or prefix. Accepts
 * abbreviations of time zones; see {@link checkJobZone}.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function toPlainJob(given: CronJob): { job: CronJob; warnings: readonly string[] } {
  checkJob(given)
  const { dialect: _dialect, ...rest } = withImpliedOptions(withOwnData(given))
  if (given.schedule === undefined) return { job: rest, warnings: [] }
  const { text, timeZone, warnings } = readSchedule(given.schedule, given)
  const job = { ...rest, schedule: text, ...(timeZone !== undefined && { timeZone }) }
  if (timeZone !== undefined && findTimeZone(timeZone) === undefined) checkJobZone(job)
  // Throws if the expression is invalid.
  createTicks(job)
  return { job, warnings }
}

/**
 * Copies `data`, which the caller may change before it is stored.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function withOwnData<T extends { readonly data?: unknown }>(given: T): T {
  if (given.data === undefined) return given
  try {
    return { ...given, data: JSON.parse(encodeJson(given.data, 'data')) }
  } catch (error) {
    throw invalidArgument(
      `data must be a value that JSON can represent: ${messageOf(error)}`,
      error,
    )
  }
}

/** @throws {ConclaveError} `invalid-argument`: the schedule's time zone is not an IANA name. */
export function checkJobZone(job: CronJob): void {
  if (job.schedule === undefined || job.timeZone === undefined) return
  if (readSchedule(job.schedule, job).isLocal) checkZoneName(job.timeZone)
}

function readSchedule(schedule: string, { timeZone, dialect }: CronJob) {
  return toPlainSchedule(schedule, {
    ...(timeZone !== undefined && { timeZone }),
    ...(dialect !== undefined && { dialect }),
  })
}

function checkJob(job: CronJob): void {
  checkObject(job, 'job', "{ name: 'invoices', schedule: '0 6 * * *' }")
  checkOptions(job, JOB_FIELDS)
  checkParts(job)
  checkShortName(job.name, 'name')
  const times = [job.schedule, job.runAtMs, job.runInMs].filter((time) => time !== undefined)
  if (times.length > 1)
    throw invalidArgument(
      `The job '${job.name}' must have at most one of schedule, runAtMs and runInMs.`,
    )
  checkNumbers(job)
  checkOverlap(job.overlap)
  checkOneOf(job.catchUp, ['skip', 'one', 'all'], 'catchUp')
  checkOneOf(job.recover, ['mark-lost', 'rerun'], 'recover')
  if (job.nodes !== 'all') checkOptionalWhole(job.nodes, 'nodes', 1, NODES_MAX)
  checkAfter(job)
  if (job.removeWhenDone === true && (job.runAtMs ?? job.runInMs) === undefined)
    throw invalidArgument(`removeWhenDone needs runAtMs or runInMs in the job '${job.name}'.`)
}

function checkParts({ after, tags, pauseOnFailure, timeZone, dst }: CronJob): void {
  if (timeZone !== undefined) checkString(timeZone, 'timeZone')
  checkOneOf(dst, ['debian', 'skip', 'twice'], 'dst')
  if (after !== undefined) {
    checkObject(after, 'after', "{ job: 'import' }")
    checkOptions(after, AFTER_OPTIONS)
  }
  if (tags !== undefined) checkTags(tags)
  if (pauseOnFailure !== undefined) checkBoolean(pauseOnFailure, 'pauseOnFailure')
}

/** @throws {ConclaveError} `invalid-argument`. */
export function checkOverlap(overlap: OverlapOption | undefined): void {
  checkOneOf(overlap, OVERLAP_OPTIONS, 'overlap')
}

/** @throws {ConclaveError} `invalid-argument`: the name is empty, or has over 4,096 bytes. */
export function checkShortName(name: string, label: string): void {
  checkNotEmpty(name, label)
  const bytes = Buffer.byteLength(name)
  if (bytes > NAME_BYTES_MAX)
    throw invalidArgument(
      `${label} must have at most ${NAME_BYTES_MAX} bytes, but '${name.slice(0, 40)}…' has ${bytes}. Use a shorter one, and pass long values as the job's data.`,
    )
}

/** @throws {ConclaveError} `invalid-argument`: not an object of strings. */
export function checkTags(tags: NodeTags): void {
  checkObject(tags, 'tags', "{ zone: 'a' }")
  for (const [name, value] of Object.entries(tags)) checkString(value, `tags.${name}`)
}

function checkNumbers(job: CronJob): void {
  const { startMs, endMs } = job
  checkOptionalWhole(job.runAtMs, 'runAtMs', 0)
  checkOptionalWhole(job.runInMs, 'runInMs', Number.MIN_SAFE_INTEGER)
  checkOptionalWhole(job.graceMs, 'graceMs', 0)
  checkOptionalWhole(job.windowMs, 'windowMs', 1)
  checkOptionalWhole(job.catchUpMax, 'catchUpMax', 1, CATCH_UP_MAX)
  checkOptionalWhole(job.attemptsMax, 'attemptsMax', 1, ATTEMPTS_MAX)
  checkOptionalWhole(job.backoffMinMs, 'backoffMinMs', 0)
  checkOptionalWhole(job.backoffMaxMs, 'backoffMaxMs', 0)
  checkOptionalWhole(job.handlerTimeoutMs, 'handlerTimeoutMs', 1)
  checkOptionalWhole(job.jitterMs, 'jitterMs', 0)
  checkOptionalWhole(startMs, 'startMs', 0)
  checkOptionalWhole(endMs, 'endMs', 0)
  if (startMs !== undefined && endMs !== undefined && endMs <= startMs)
    throw invalidArgument(`endMs must be later than startMs: ${endMs} is not after ${startMs}.`)
  checkOptionalWhole(job.runsMax, 'runsMax', 1)
  checkOptionalWhole(job.historyMax, 'historyMax', 0)
  checkOptionalWhole(job.historyAgeMs, 'historyAgeMs', 0)
}

function checkAfter({ name, after }: CronJob): void {
  if (after === undefined) return
  checkShortName(after.job, 'after.job')
  checkOneOf(after.on, ['success', 'failure', 'end'], 'after.on')
  if (after.job === name)
    throw invalidArgument(`after.job must be another job, not '${name}' itself.`)
}

function checkOneOf(value: string | undefined, allowed: readonly string[], label: string): void {
  if (value !== undefined && !allowed.includes(value))
    throw invalidArgument(
      `${label} must be one of ${allowed.join(', ')}, not ${describeValue(value)}.`,
    )
}

function checkOptionalWhole(
  value: number | undefined,
  label: string,
  min: number,
  max?: number,
): void {
  if (value !== undefined) checkInteger(value, label, min, max)
}
