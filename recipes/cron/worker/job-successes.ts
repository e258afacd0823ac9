/** Reads when jobs last succeeded, for metrics. The history has that, whichever node ran the job. */

import { op, type RangeResult } from '../../../client/index.js'
import type { JobSuccess } from '../../../client/internal.js'
import { Slices } from '../../core/slices.js'
import { findOpenSeries } from '../store/dropped-ticks.js'
import { readRunEnd } from '../store/history.js'
import { DEFAULTS } from '../store/job.js'
import type { IndexedJob } from '../store/live-index.js'
import { listPeriods } from '../store/pause-record.js'
import { excludePeriods } from '../store/ticks.js'
import type { ClaimContext } from './claim-context.js'

/** Upper bound on the jobs of one node, which one transaction reads. */
const JOBS_MAX = 100
/** Upper bound on the runs that are read of a job whose last run has not succeeded. */
const RUNS_MAX = 200
const REQUEST = { timeoutMs: 2_000 } as const
const NEWEST = { sort: 'key', order: 'descending' } as const

/** Reads the jobs for which this node is responsible, except for those with a shared handler. */
export async function readSuccesses(context: ClaimContext): Promise<JobSuccess[]> {
  const { client, keys } = context
  const jobs = await listOwnJobs(context)
  if (jobs.length === 0) return []
  const toRange = ({ value }: IndexedJob) => ({ prefix: keys.historyPrefix(value.name) })
  const reads = jobs.map((job) => op.get(toRange(job), { ...NEWEST, limit: 1 }))
  const txn = client.txn().then(...reads)
  const { responses } = await txn.commit(REQUEST)
  const successes: JobSuccess[] = []
  for (const [i, job] of jobs.entries()) {
    let { kvs, more } = responses[i] as RangeResult
    if (more && !readRunEnd(kvs[0]!).isSuccess)
      ({ kvs } = await client.kv.getAll(toRange(job), { ...NEWEST, ...REQUEST, limit: RUNS_MAX }))
    const runs = kvs.map(readRunEnd)
    const atMs = runs.find(({ isSuccess }) => isSuccess)?.endedMs
    const failedMs = runs.findLast(({ isFailure }) => isFailure)?.scheduledMs
    const afterMs = atMs ?? findLatestUnknownSuccessMs(context, job, failedMs)
    successes.push({
      handler: job.value.name,
      atMs,
      overdueMs: measureOverdueMs(context, job, afterMs),
    })
  }
  return successes
}

async function listOwnJobs({ client, index, node }: ClaimContext): Promise<IndexedJob[]> {
  const jobs: IndexedJob[] = []
  const slices = new Slices(client.clock)
  for (const job of index.jobs.values()) {
    const isKept = job.value.handler === undefined && job.value.historyMax !== 0
    const isOwn = isKept && index.placement.assign(job.value).eligible[0] === node
    if (isOwn && jobs.push(job) === JOBS_MAX) break
    if (slices.count()) await slices.next()
  }
  return jobs
}

/**
 * Returns the latest time at which a job may have succeeded, if its history has no success.
 * A stored history may have lost its last success by age, so the job may have had one.
 *
 * @param failedMs when the oldest failed run of the history was due.
 */
function findLatestUnknownSuccessMs(
  { client, index }: ClaimContext,
  { value: { name, historyAgeMs = DEFAULTS.historyAgeMs } }: IndexedJob,
  failedMs = Number.POSITIVE_INFINITY,
): number {
  let dueMs = Math.min(failedMs, client.clock.wall() - historyAgeMs)
  for (const { state, openRuns } of index.lanesOf(name)) {
    const dropped = findOpenSeries(state?.value)
    if (dropped?.cause === 'late') dueMs = Math.min(dueMs, dropped.fromMs)
    for (const { value } of openRuns.values()) dueMs = Math.min(dueMs, value.scheduledMs)
  }
  return dueMs - 1
}

/** Returns the time since the first tick that no success has followed. */
function measureOverdueMs({ client, index }: ClaimContext, job: IndexedJob, successMs: number) {
  const { name, sinceMs, runsMax } = job.value
  const pauses = index.pausesFor(name).flatMap((pause) => pause?.value ?? [])
  const isOver = index.lanesOf(name).some(({ state }) => runsMax! <= (state?.value.ticks ?? 0))
  if (isOver || pauses.some(({ paused }) => paused)) return 0
  const nowMs = client.clock.wall()
  const afterMs = Math.max(sinceMs, successMs)
  const tickMs = excludePeriods(job.ticks, pauses.flatMap(listPeriods)).next(afterMs)
  return Math.max(0, nowMs - (tickMs ?? nowMs))
}
