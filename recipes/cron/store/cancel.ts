/**
 * Cancels runs by marking their records. The node of an active run then aborts its handler, and a node
 * that finds the mark on a waiting run ends it (../worker/decide.ts). Runs that wait for their first
 * attempt are deleted instead and share one row, so that they do not fill the history.
 */

import {
  compare,
  type Keyspace,
  op,
  type RequestOptions,
  type TxnResult,
} from '../../../client/index.js'
import { nestOps } from '../../core/commits/nest-ops.js'
import { openRunCodec } from './codecs.js'
import type { DroppedTicks } from './dropped-ticks.js'
import { type CronKeys, runName } from './keys.js'
import { readJob } from './read-group.js'
import type { OpenRunRecord } from './records.js'
import { retryUnknownOutcome } from './requests.js'
import type { StoredRecord } from './stored-record.js'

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
  isChosen = (open: OpenRunRecord) => run === undefined || isPartOf(open, run),
): Promise<number> {
  // A repeated request must not cancel a run that was requested after the call.
  let chosen: Set<string> | undefined
  let rowKey: string | undefined
  const marked = new Set<string>()
  /** The scheduled times of the deleted runs, by key. */
  const deleted = new Map<string, number>()
  let isRowStale = false
  return retryUnknownOutcome(client, options, async (request) => {
    for (let hasConflict = true; hasConflict;) {
      const { job, index, revision } = await readJob(
        client,
        keys,
        name,
        request,
        keys.openRunsOf(name),
      )
      const all = index.lanesOf(name).flatMap(({ openRuns }) => [...openRuns.values()])
      chosen ??= new Set(all.filter(({ value }) => isChosen(value)).map(({ key }) => key))
      rowKey ??= `${keys.droppedPrefix(name)}${runName(client.clock.wall())}-cancelled-${revision}`
      const left = all.filter(({ key }) => chosen!.has(key))
      for (const { key } of left) deleted.delete(key)
      // A caller that names one run finds it in the history under that name.
      const batch = left
        .filter(
          ({ value }) => !hasStarted(value) && (run === undefined || value.cause === 'backfill'),
        )
        .slice(0, DELETIONS_MAX)
      hasConflict = batch.length > 0 || isRowStale
      if (hasConflict) {
        for (const { key, value } of batch) deleted.set(key, value.scheduledMs)
        const row = job.value.historyMax === 0 ? undefined : toRow([...deleted.values()])
        isRowStale = true
        const result = await client
          .txn()
          .if(compare(job.key).createRevision('=', job.createRevision))
          .then(
            ...nestOps(batch.map(createDeletion)),
            row ? op.put(rowKey, JSON.stringify(row)) : op.delete(rowKey),
          )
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
