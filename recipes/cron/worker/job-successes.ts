/** Reads when jobs last succeeded, for metrics. Their standing has that, whichever node ran the job. */

import { op, type RangeResult, type TxnResult } from '../../../client/index.js'
import type { JobSuccess } from '../../../client/internal.js'
import { Slices } from '../../core/slices.js'
import { DEFAULTS } from '../store/job.js'
import type { IndexedJob } from '../store/live-index.js'
import { listDroppingPeriods } from '../store/pause-record.js'
import { findStanding, listStandingReads, type Standing } from '../store/standing.js'
import { excludePeriods } from '../store/ticks.js'
import type { ClaimContext } from './claim-context.js'

/** Upper bound on the jobs of one node, which one transaction reads. */
const JOBS_MAX = 100
const REQUEST = { timeoutMs: 2_000 } as const

/** Reads the jobs for which this node is responsible, except for those with a shared handler. */
export async function readSuccesses(context: ClaimContext): Promise<JobSuccess[]> {
  const { client, keys, index } = context
  const jobs = await listOwnJobs(context)
  if (jobs.length === 0) return []
  const reads = jobs.map(({ value }) => {
    const success = listStandingReads(keys, value.name, value.nodes).map(([range, options]) =>
      op.get(range, options),
    )
    return op.txn({ success })
  })
  const txn = client.txn().then(...reads)
  const { responses } = await txn.commit(REQUEST)
  return jobs.map((job, i) => {
    const [stored, newest] = (responses[i] as TxnResult).responses as readonly RangeResult[]
    const standing = findStanding(keys, index, job, stored!.kvs, newest!.kvs)
    const atMs = standing.success?.endedMs
    const afterMs = atMs ?? findLatestUnknownSuccessMs(context, job, standing)
    return { handler: job.value.name, atMs, overdueMs: measureOverdueMs(context, job, afterMs) }
  })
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
 * Returns the latest time at which a job may have succeeded, if no success is stored. Before 0.7, a
 * success was forgotten with the history.
 */
function findLatestUnknownSuccessMs(
  { client, index }: ClaimContext,
  { value: { name, historyAgeMs = DEFAULTS.historyAgeMs } }: IndexedJob,
  { failure, missed }: Standing,
): number {
  let dueMs = client.clock.wall() - historyAgeMs
  dueMs = Math.min(dueMs, failure?.scheduledMs ?? dueMs, missed?.fromMs ?? dueMs)
  for (const { openRuns } of index.lanesOf(name)) {
    for (const { value } of openRuns.values()) dueMs = Math.min(dueMs, value.scheduledMs)
  }
  return dueMs - 1
}

/** Returns the time since the first tick that no success has followed. */
function measureOverdueMs({ client, index }: ClaimContext, job: IndexedJob, successMs: number) {
  const { name, sinceMs, runsMax } = job.value
  const pauses = index.pausesFor(name)
  const isOver = index.lanesOf(name).some(({ state }) => runsMax! <= (state?.value.ticks ?? 0))
  if (isOver || pauses.some((pause) => pause?.value.paused)) return 0
  const nowMs = client.clock.wall()
  const afterMs = Math.max(sinceMs, successMs)
  const tickMs = excludePeriods(job.ticks, listDroppingPeriods(job.value, pauses)).next(afterMs)
  return Math.max(0, nowMs - (tickMs ?? nowMs))
}
