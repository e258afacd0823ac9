/** Reads and prunes the history of jobs, and removes jobs with `removeWhenDone`. */

import {
  compare,
  type Keyspace,
  type KeyValue,
  type Op,
  op,
  type RangeResult,
  type RequestOptions,
} from '../../../client/index.js'
import { DEFAULTS } from './job.js'
import { createRemoveOps } from './job-store.js'
import type { CronKeys } from './keys.js'
import type { IndexedJob } from './live-index.js'
import { type RunRecord, runCodec } from './records.js'

/** A job whose history is to be pruned. */
export interface PruneRequest {
  readonly job: IndexedJob
  /** Number of runs to examine, oldest first. */
  readonly limit: number
  /** Set if the job has `removeWhenDone` and nothing left to run. */
  readonly done: DoneJob | undefined
}

/** State of a job that has nothing left to run. */
export interface DoneJob {
  /** Revision of the last change to the job or its counters. */
  readonly revision: number
  /** Whether its tick was missed or skipped, which leaves no run in the history. */
  readonly isMissed: boolean
}

/** What remains of a history. */
export interface PruneResult {
  readonly runs: number
  /**
   * When to prune again, in milliseconds since 1970: `Infinity` if nothing remains, and 0 if more
   * runs must be examined.
   */
  readonly dueMs: number
}

/** Upper bound on the runs of one job that a request examines. */
export const PRUNED_RUNS_MAX = 32

const FOREVER = Number.POSITIVE_INFINITY

/** Returns the latest runs, newest first. */
export async function readHistory(
  client: Keyspace,
  keys: CronKeys,
  job: string,
  { limit, ...options }: RequestOptions & { readonly limit: number },
): Promise<RunRecord[]> {
  const newest = { sort: 'key', order: 'descending', limit } as const
  const { kvs } = await client.kv.getAll(keys.historyPrefix(job), { ...options, ...newest })
  return kvs.map((kv) => kv.decode(runCodec))
}

/**
 * Deletes the oldest runs of up to 100 jobs if they exceed the jobs' limits, with one read and at
 * most one write. Can safely be interrupted and called again.
 *
 * @returns a result for each request.
 */
export async function pruneHistories(
  client: Keyspace,
  keys: CronKeys,
  requests: readonly PruneRequest[],
  wallMs: number,
): Promise<PruneResult[]> {
  const reads = requests.map(({ job, limit }) =>
    op.get({ prefix: keys.historyPrefix(job.value.name) }, { limit }),
  )
  const { responses } = await client
    .txn()
    .then(...reads)
    .commit()
  const plans = requests.map((one, i) => planPrune(keys, one, responses[i] as RangeResult, wallMs))
  const writes = plans.flatMap(({ write }) => write ?? [])
  if (writes.length > 0)
    await client
      .txn()
      .then(...writes)
      .commit()
  return plans
}

function planPrune(
  keys: CronKeys,
  { job, limit, done }: PruneRequest,
  { kvs, count, more }: RangeResult,
  wallMs: number,
): PruneResult & { readonly write: Op | undefined } {
  const { historyMax = DEFAULTS.historyMax, historyAgeMs = DEFAULTS.historyAgeMs } = job.value
  const runs = kvs.map(readRunEnd)
  const firstKept = runs.findIndex(
    ({ endedMs }, i) => count - i <= historyMax && endedMs + historyAgeMs > wallMs,
  )
  const deleted = firstKept < 0 ? runs.length : firstKept
  const kept = runs.slice(deleted)
  let dueMs = (kept[0]?.endedMs ?? FOREVER) + historyAgeMs
  if (more && (kept.length === 0 || (done !== undefined && limit < PRUNED_RUNS_MAX))) dueMs = 0
  // A job that did not succeed stays as long as its history, so that the reason can be found.
  if (done !== undefined && !more && kept.every(({ isSuccess }) => isSuccess)) {
    const removeAtMs = done.isMissed ? job.value.runAtMs! + historyAgeMs : 0
    if (removeAtMs <= wallMs) return { runs: 0, dueMs, write: createRemoval(keys, job, done) }
    dueMs = Math.min(dueMs, removeAtMs)
  }
  const last = kvs[deleted - 1]
  const write = last && createPruning(keys, job.value.name, kvs[0]!, last)
  return { runs: count - deleted, dueMs, write }
}

/** Deletes runs, and the dropped ticks before them. */
function createPruning(keys: CronKeys, job: string, first: KeyValue, last: KeyValue): Op {
  const [run, from] = [
    last.keyString.slice(keys.historyPrefix(job).length),
    keys.droppedPrefix(job),
  ]
  const runs = op.delete({ from: first.key, to: `${last.keyString}\0` })
  return op.txn({ success: [runs, op.delete({ from, to: from + run })] })
}

/** A record that cannot be parsed counts as a failure that ended in 1970. */
export function readRunEnd(kv: KeyValue): {
  readonly endedMs: number
  readonly isSuccess: boolean
} {
  try {
    const { endedMs, outcome } = kv.decode(runCodec)
    return { endedMs, isSuccess: outcome === 'success' }
  } catch {
    return { endedMs: 0, isSuccess: false }
  }
}

/** Removes a job, unless it has been changed or triggered in the meantime. */
function createRemoval(keys: CronKeys, job: IndexedJob, { revision }: DoneJob): Op {
  const { name } = job.value
  return op.txn({
    compare: [
      compare(job.key).modRevision('=', job.modRevision),
      ...keys.statesOf(name).map((range) => compare(range).modRevision('<', revision + 1)),
      ...keys.openRunsOf(name).map((range) => compare(range).missing()),
    ],
    success: createRemoveOps(keys, name),
  })
}
