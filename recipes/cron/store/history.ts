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
import { type CronKeys, runName } from './keys.js'
import { type IndexedJob, LiveIndex } from './live-index.js'
import { addLostRuns, listLostRuns } from './lost-runs.js'
import { type RunRecord, runCodec } from './records.js'
import { createMarkPruning } from './repairs.js'
import { findStanding, listStandingReads } from './standing.js'

/** A job whose history is to be pruned. */
export interface PruneRequest {
  readonly job: IndexedJob
  /** Number of runs to examine, in the order of their ends. */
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
  /** Number of runs that are within the job's limits, or have not been examined. */
  readonly runs: number
  /**
   * When to prune again, in milliseconds since 1970: `Infinity` if nothing can expire, and 0 if
   * more runs must be examined.
   */
  readonly dueMs: number
}

/** Upper bound on the runs of one job that a request examines. */
export const PRUNED_RUNS_MAX = 32

/** Upper bound on the oldest open runs in which a read of the history looks for lost ones. */
const OPEN_RUNS_MAX = 200

const FOREVER = Number.POSITIVE_INFINITY
/** Upper bound on the keys of a standing that one request changes, within the limits of etcd. */
const UPDATES_MAX = 32

/** When a run was due, and when and how it ended. Times are milliseconds since 1970. */
interface RunEnd {
  readonly scheduledMs: number
  readonly endedMs: number
  readonly isSuccess: boolean
}

/** Returns the latest runs, newest first. */
export async function readHistory(
  client: Keyspace,
  keys: CronKeys,
  job: string,
  { limit, ...options }: RequestOptions & { readonly limit: number },
): Promise<RunRecord[]> {
  const newest = { sort: 'key', order: 'descending', limit } as const
  const { responses } = await client
    .txn()
    .then(op.get({ prefix: keys.historyPrefix(job) }, newest), ...createOpenRunReads(keys, job))
    .commit(options)
  const [history, ...live] = responses as RangeResult[]
  const index = new LiveIndex(keys)
  for (const { kvs } of live) for (const kv of kvs) index.put(kv)
  return addLostRuns(
    history!.kvs.map((kv) => kv.decode(runCodec)),
    listLostRuns(index, job),
  ).slice(0, limit)
}

function createOpenRunReads(keys: CronKeys, job: string): Op[] {
  return [
    ...[keys.job(job), ...keys.markersOf(job)].map((range) => op.get(range)),
    ...keys.openRunsOf(job).map((range) => op.get(range, { limit: OPEN_RUNS_MAX })),
  ]
}

/**
 * Deletes the runs of up to 40 jobs that ended first, if they exceed the jobs' limits, with one read
 * and at most one write. Can safely be interrupted and called again.
 *
 * @returns a result for each request.
 */
export async function pruneHistories(
  client: Keyspace,
  keys: CronKeys,
  index: LiveIndex,
  requests: readonly PruneRequest[],
  wallMs: number,
): Promise<PruneResult[]> {
  const reads = requests.flatMap(({ job: { value }, limit }) => [
    op.get(
      { prefix: keys.historyPrefix(value.name) },
      { limit, sort: 'modRevision', order: 'ascending' },
    ),
    ...listStandingReads(keys, value.name, value.nodes).map(([range, options]) =>
      op.get(range, options),
    ),
  ])
  const { responses, revision } = await client
    .txn()
    .then(...reads)
    .commit()
  const writes: Op[] = []
  const results = requests.map((request, i) => {
    const { job } = request
    const [oldest, stored, newest] = responses.slice(3 * i, 3 * i + 3) as RangeResult[]
    const { expired, removal, ...result } = planPrune(keys, request, oldest!, wallMs)
    const runs = [...oldest!.kvs.filter((kv) => readRunEnd(kv).isSuccess), ...newest!.kvs]
    const standing = findStanding(keys, index, job, stored!.kvs, runs)
    const updates = standing.listUpdates()
    const isUnchanged = [
      compare(job.key).createRevision('=', job.createRevision),
      compare(keys.standingOf(job.value.name)).modRevision('<', revision + 1),
    ]
    const success = [...updates.slice(0, UPDATES_MAX), ...createPruning(keys, job, expired)]
    if (expired.length > 0)
      success.push(createMarkPruning(keys, index, job.value.name, standing.missed))
    if (removal !== undefined) writes.push(removal)
    else if (success.length > 0)
      writes.push(op.txn({ compare: updates.length > 0 ? isUnchanged : [], success }))
    return result
  })
  if (writes.length > 0)
    await client
      .txn()
      .then(...writes)
      .commit()
  return results
}

function planPrune(
  keys: CronKeys,
  { job, limit, done }: PruneRequest,
  { kvs, count, more }: RangeResult,
  wallMs: number,
): PruneResult & { readonly expired: readonly KeyValue[]; readonly removal?: Op } {
  const { historyMax = DEFAULTS.historyMax, historyAgeMs = DEFAULTS.historyAgeMs } = job.value
  const runs = kvs.map(readRunEnd)
  const firstKept = runs.findIndex(
    ({ endedMs }, i) => count - i <= historyMax && endedMs + historyAgeMs > wallMs,
  )
  const expired = firstKept < 0 ? kvs : kvs.slice(0, firstKept)
  const kept = runs.slice(expired.length)
  let dueMs = (kept[0]?.endedMs ?? FOREVER) + historyAgeMs
  if (more && (kept.length === 0 || (done !== undefined && limit < PRUNED_RUNS_MAX))) dueMs = 0
  // A job that did not succeed stays as long as its history, so that the reason can be found.
  if (done !== undefined && !more && kept.every(({ isSuccess }) => isSuccess)) {
    const removeAtMs = done.isMissed ? job.value.runAtMs! + historyAgeMs : 0
    if (removeAtMs <= wallMs)
      return { runs: 0, dueMs, expired, removal: createRemoval(keys, job, done) }
    dueMs = Math.min(dueMs, removeAtMs)
  }
  return { runs: count - expired.length, dueMs, expired }
}

/** Deletes runs, and the dropped ticks up to the latest of them. */
function createPruning(keys: CronKeys, job: IndexedJob, runs: readonly KeyValue[]): Op[] {
  if (runs.length === 0) return []
  const from = keys.droppedPrefix(job.value.name)
  const to = from + runName(Math.max(...runs.map((kv) => readRunEnd(kv).scheduledMs)) + 1)
  return [...runs.map(({ keyString }) => op.delete(keyString)), op.delete({ from, to })]
}

/** A record that cannot be parsed counts as a run that ended in 1970 without success. */
function readRunEnd(kv: KeyValue): RunEnd {
  try {
    const { scheduledMs, endedMs, outcome } = kv.decode(runCodec)
    return { scheduledMs, endedMs, isSuccess: outcome === 'success' }
  } catch {
    return { scheduledMs: 0, endedMs: 0, isSuccess: false }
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
