/**
 * Cancels runs by marking their records. The node of an active run then aborts its handler, and a node
 * that finds the mark on a waiting run ends it (decide.ts). Runs that wait for their first
 * attempt are deleted instead and share one row, so that they do not fill the history. The due
 * ticks that have no record (due-ticks.ts) join that row, and their counter passes them.
 */

import {
  compare,
  type Keyspace,
  op,
  type RequestOptions,
  type TxnResult,
} from '../../../client/index.js'
import { randomId } from '../../../client/internal.js'
import { nestOps } from '../../core/commits/nest-ops.js'
import { openRunCodec } from '../store/codecs.js'
import type { DroppedTicks } from '../store/dropped-ticks.js'
import { type CronKeys, runName, WHOLE_GROUP } from '../store/keys.js'
import { listNodeRanges, readJob } from '../store/read-group.js'
import type { OpenRunRecord, StoredRecord } from '../store/records.js'
import { retryUnknownOutcome } from '../store/requests.js'
import { createCounterOps, createGuards } from './claim.js'
import { listDueSteps } from './due-ticks.js'

/** Options for `Cron.cancel`. */
export interface CancelOptions extends RequestOptions {
  /**
   * Name of the run, as `Cron.trigger` and `Cron.jobs` return it. A run of a backfill stands for that
   * whole backfill. Default: all runs, active or waiting.
   */
  readonly run?: string | undefined
}

/** The runs that an operator can cancel together. */
export const RUN_KINDS = {
  retries: ({ attempt }: OpenRunRecord) => attempt > 1,
  backfills: ({ cause }: OpenRunRecord) => cause === 'backfill',
}

/** Upper bound on the runs that one transaction deletes. */
const DELETIONS_MAX = 1_000

/** Cancels runs of a job, and returns their number. @throws {ConclaveError} `not-found`, …. */
export function cancelRuns(
  client: Keyspace,
  keys: CronKeys,
  name: string,
  { run, ...options }: CancelOptions,
  isOfKind?: (open: OpenRunRecord) => boolean,
): Promise<number> {
  const isChosen = isOfKind ?? ((open) => run === undefined || isPartOf(open, run))
  const isAll = isOfKind === undefined && run === undefined
  const wallMs = client.clock.wall()
  // A repeated request must not cancel a run that was requested after the call.
  let chosen: Set<string> | undefined
  let rowKey: string | undefined
  const marked = new Set<string>()
  /** The scheduled times of the deleted runs, by key. */
  const deleted = new Map<string, number>()
  let isRowStale = false
  return retryUnknownOutcome(client, options, async (request) => {
    for (let hasConflict = true; hasConflict;) {
      const { job, index, revision } = await readRuns(client, keys, name, request)
      const all = index.lanesOf(name).flatMap(({ openRuns }) => [...openRuns.values()])
      // A due tick goes by the key that it gets if a node claims it first.
      const due = (isAll ? listDueSteps(index, name, wallMs) : []).map(({ runs, ...one }) => ({
        ...one,
        ticks: runs.map((value) => ({ key: keys.openRun(value, value.run), value })),
      }))
      const waiting = [...all, ...due.flatMap(({ ticks }) => ticks)]
      chosen ??= new Set(waiting.filter(({ value }) => isChosen(value)).map(({ key }) => key))
      rowKey ??= `${keys.droppedPrefix(name)}${runName(wallMs)}-cancelled-${revision}`
      const left = all.filter(({ key }) => chosen!.has(key))
      for (const { key } of waiting) deleted.delete(key)
      const createRowOp = () => {
        const row = job.value.historyMax === 0 ? undefined : toRow([...deleted.values()])
        return row ? op.put(rowKey!, JSON.stringify(row)) : op.delete(rowKey!)
      }
      // These go first, or they would start when the active run ends.
      const lanes = due.filter(({ ticks }) => ticks.some(({ key }) => chosen!.has(key)))
      for (const { view, step, ticks } of lanes) {
        for (const { key, value } of ticks) deleted.set(key, value.scheduledMs)
        const ops = createCounterOps(keys, view, step, randomId(client.random).toString(16))
        const { succeeded } = await client
          .txn()
          .if(...createGuards(keys, view, step))
          .then(...nestOps(ops), createRowOp())
          .commit(request)
        if (!succeeded) for (const { key } of ticks) deleted.delete(key)
      }
      if (lanes.length > 0) continue
      // A caller that names one run finds it in the history under that name.
      const batch = left
        .filter(
          ({ value }) => !hasStarted(value) && (run === undefined || value.cause === 'backfill'),
        )
        .slice(0, DELETIONS_MAX)
      hasConflict = batch.length > 0 || isRowStale
      if (hasConflict) {
        for (const { key, value } of batch) deleted.set(key, value.scheduledMs)
        isRowStale = true
        const result = await client
          .txn()
          .if(compare(job.key).createRevision('=', job.createRevision))
          .then(...nestOps(batch.map(createDeletion)), createRowOp())
          .commit(request)
        // A run that has started meanwhile stays. The next pass corrects the row, and marks the run.
        const outcomes = listOutcomes(result)
        const kept = batch.filter((_, i) => !outcomes[i])
        for (const { key } of kept) deleted.delete(key)
        isRowStale = kept.length > 0
        continue
      }
      for (const { key, value, modRevision } of left) {
        const mark = client
          .txn()
          .if(compare(key).modRevision('=', modRevision))
          .then(op.put(key, openRunCodec.encode({ ...value, isCancelled: true })))
        if (value.isCancelled || (await mark.commit(request)).succeeded) marked.add(key)
        else hasConflict = true
      }
    }
    return marked.size + deleted.size
  })
}

/** Reads what a job's due ticks and open runs depend on. The nodes matter only if it runs on all. */
async function readRuns(client: Keyspace, keys: CronKeys, name: string, options: RequestOptions) {
  const pauses = [keys.pause(name), keys.pause(WHOLE_GROUP)]
  const ranges = [...keys.openRunsOf(name), ...keys.statesOf(name), ...pauses]
  const read = await readJob(client, keys, name, options, ranges)
  const { value } = read.job
  if ([value, ...(value.times?.earlier ?? [])].every(({ nodes }) => nodes !== 'all')) return read
  return readJob(client, keys, name, options, [...ranges, ...listNodeRanges(keys)])
}

function createDeletion({ key, modRevision }: StoredRecord<OpenRunRecord>) {
  return op.txn({
    compare: [compare(key).modRevision('=', modRevision)],
    success: [op.delete(key)],
  })
}

/** Returns whether each {@link createDeletion} in a transaction has succeeded. */
function listOutcomes({ responses }: Pick<TxnResult, 'responses'>): boolean[] {
  return responses.flatMap((one) => {
    if (one.type !== 'txn') return []
    return one.responses[0]?.type === 'txn' ? listOutcomes(one) : [one.succeeded]
  })
}

function toRow(times: readonly number[]): DroppedTicks | undefined {
  const [fromMs, toMs] = [Math.min, Math.max].map((pick) =>
    times.reduce((a, b) => pick(a, b), times[0]!),
  )
  return times.length > 0
    ? { cause: 'cancelled', fromMs: fromMs!, toMs: toMs!, count: times.length }
    : undefined
}

function hasStarted({ phase, attempt }: OpenRunRecord): boolean {
  return phase === 'running' || attempt > 1
}

/** The runs of one backfill have the same text after their time. */
function isPartOf(open: OpenRunRecord, run: string): boolean {
  const toSuffix = (name: string) => name.replace(/^\d+/, '')
  return open.cause === 'backfill' ? toSuffix(open.run) === toSuffix(run) : open.run === run
}
