/** The state of a job, as `Cron.jobs` returns it. */

import type { CronJob, JobRecord } from './job.js'
import { spellJob } from './job-names.js'
import { computeCountedUpToMs } from './job-times.js'
import type { LiveIndex } from './live-index.js'
import { isRepeatedAfterLoss } from './lost-runs.js'
import type { MarkerRecord } from './records.js'

/** An active run. */
export interface RunningRun extends Omit<MarkerRecord, 'by'> {
  readonly run: string
  /** Name of the run's lane if each tick runs on several nodes; otherwise empty. */
  readonly lane: string
  readonly scheduledMs: number
  readonly attempt: number
  readonly fencingToken: number
  /** Set if the run was cancelled, and its handler has not ended yet. */
  readonly isCancelled?: true
}

/** A job and its state. */
export interface JobInfo {
  /** The job as `put` takes it. One that was put with `runInMs` has `runAtMs` instead. */
  readonly job: CronJob
  /** Set if the job or the whole group is paused: why, by whom, and when. */
  readonly paused:
    | {
        readonly paused: boolean
        readonly note: string
        readonly by: string
        readonly atMs: number
      }
    | undefined
  /** Next tick, in milliseconds since 1970; undefined if there is none or the job is paused. */
  readonly nextMs: number | undefined
  /** Nodes that can run the job; the first is responsible, and standby nodes come last. */
  readonly nodes: readonly string[]
  /**
   * Last handled tick and tick counts, by lane. A job has one lane, whose name is empty, or several
   * if each tick runs on several nodes.
   */
  readonly counters: {
    readonly [lane: string]: {
      /** Latest tick that was claimed, skipped or missed. Earlier ticks do not run. */
      readonly lastMs: number
      /** Number of ticks that have run or were buffered. */
      readonly ticks: number
      /** Number of ticks skipped because a run was active. */
      readonly skipped: number
      /** Number of ticks that no node ran in time; at most 1000 are counted at once. */
      readonly missed: number
    }
  }
  readonly running: readonly RunningRun[]
  /** Number of waiting runs: due, buffered, triggered, or about to be retried. */
  readonly waiting: number
}

/** Returns the pause of a job, or else that of its group. Undefined if neither is paused. */
export function findActivePause(index: LiveIndex, name: string): JobInfo['paused'] {
  const pause = index.pausesFor(name).find((one) => one?.value.paused)?.value
  return pause && { paused: true, note: pause.note, by: pause.by, atMs: pause.atMs }
}

/** Describes a job that the index contains. @param due its waiting ticks that have no record. */
export function createJobInfo(index: LiveIndex, name: string, nowMs: number, due: number): JobInfo {
  const job = index.jobs.get(name)!
  const paused = findActivePause(index, name)
  const counters: Record<string, JobInfo['counters'][string]> = {}
  const running: RunningRun[] = []
  let lastMs = nowMs
  let waiting = due
  for (const { id, state, markers, openRuns } of index.lanesOf(name)) {
    if (state !== undefined) {
      const { ticks, skipped, missed } = state.value
      counters[id.lane] = { lastMs: state.value.lastMs, ticks, skipped, missed }
      lastMs = Math.max(lastMs, computeCountedUpToMs({ job, state, floorMs: job.value.sinceMs }))
    }
    for (const { value } of openRuns.values())
      if (
        value.phase === 'waiting' ||
        (!markers.has(value.run) && isRepeatedAfterLoss(job.value, value))
      )
        waiting++
    for (const [run, { value, createRevision: fencingToken }] of markers) {
      const { by: _by, ...mark } = value
      // The run of a removed job has no record, but its name starts with the time.
      const { scheduledMs = Number.parseInt(run, 10), attempt = 1 } = openRuns.get(run)?.value ?? {}
      const cancelled = openRuns.get(run)?.value.isCancelled && { isCancelled: true as const }
      running.push({
        ...mark,
        run,
        lane: id.lane,
        scheduledMs,
        attempt,
        fencingToken,
        ...cancelled,
      })
    }
  }
  const { runsMax = Number.POSITIVE_INFINITY } = job.value
  const isOver = Object.values(counters).some(({ ticks }) => ticks >= runsMax)
  const nextMs = paused === undefined && !isOver ? job.ticks.next(lastMs) : undefined
  const nodes = index.placement.assign(job.value).eligible
  return { job: toDefinition(job.value), paused, nextMs, nodes, counters, running, waiting }
}

/** Returns a job as `put` takes it, without the fields that a put adds. */
function toDefinition(record: JobRecord): CronJob {
  const { sinceMs: _ms, times: _times, declaration: _declaration, spelling, ...job } = record
  return { ...job, ...spelling, name: spellJob(record) }
}
