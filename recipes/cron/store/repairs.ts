/**
 * Which times of a row of the history have been made up for.
 *
 * A repair is a backfill whose runs name what they repeat (rows.ts), so a row and its repairs share
 * their state. A time is taken while such a run is open, and repaired once one has succeeded. A success
 * stays in the history as long as a stored row, because runs are pruned in the order of their ends. The
 * rows of pauses and of the standing can last longer, so a success also leaves a mark for them.
 */

import { createHash } from 'node:crypto'
import { type KeyValue, type Op, op, type Range } from '../../../client/index.js'
import type { DroppedRow } from './dropped-ticks.js'
import { type CronKeys, runName } from './keys.js'
import type { LiveIndex } from './live-index.js'
import { listPeriods } from './pause-record.js'
import { type RunRecord, runCodec } from './records.js'
import { findOrigin, isRepair } from './rows.js'

/** A row of a history. Only what has happened after `revision` repairs it. */
export interface StoredRow<Row = RunRecord | DroppedRow> {
  readonly row: Row
  readonly revision: number
}

/** The published types hide `RunRecord.dataDigest`, so it cannot be picked. */
interface Run extends Pick<RunRecord, 'run' | 'lane' | 'cause' | 'scheduledMs'> {
  readonly dataDigest?: string | undefined
}

/** Upper bounds on the runs and marks that are read for some rows. */
const RUNS_MAX = 2_000
const MARKS_MAX = 10_000

/** Identifies the data of a run, which a success does not keep. Empty for the job's own data. */
export function digestData({ data }: { readonly data?: unknown }): string {
  if (data === undefined) return ''
  return createHash('sha256').update(JSON.stringify(data)).digest('base64url').slice(0, 12)
}

/** Returns the period of a row, and the number of its times. */
export function toSpan(row: RunRecord | DroppedRow) {
  return 'fromMs' in row ? row : { fromMs: row.scheduledMs, toMs: row.scheduledMs, count: 1 }
}

/** Returns the two reads whose keys {@link parseSuccesses} takes. */
export function listSuccessReads(keys: CronKeys, job: string, rows: readonly StoredRow[]) {
  const spans = rows.map(({ row }) => toSpan(row))
  const from = runName(Math.min(...spans.map(({ fromMs }) => fromMs)))
  const to = runName(Math.max(...spans.map(({ toMs }) => toMs)) + 1)
  const toRead = (prefix: string, limit: number): [Range, { limit: number }] => [
    { from: prefix + from, to: prefix + to },
    { limit },
  ]
  return [toRead(keys.historyPrefix(job), RUNS_MAX), toRead(keys.marksPrefix(job), MARKS_MAX)]
}

/** Returns the successes among runs and marks. Leaves out a value of another format. */
export function parseSuccesses(kvs: readonly KeyValue[]): StoredRow<Run>[] {
  return kvs.flatMap((kv) => {
    try {
      const row = kv.decode(runCodec)
      return row.outcome === 'success' ? [{ row, revision: kv.modRevision }] : []
    } catch {
      return []
    }
  })
}

/** Returns those of `runs` that repeat a time of the row, with its data. */
export function listRepeats({ row, revision }: StoredRow, runs: readonly StoredRow<Run>[]): Run[] {
  const { fromMs, toMs } = toSpan(row)
  const origin = findOrigin(row)
  const digest = 'fromMs' in row ? '' : digestData(row)
  const repeats = (run: Run) => {
    if (isRepair(run)) return findOrigin(run) === origin
    if (run.cause === 'tick') return digest === ''
    // A backfill of 0.7 has no digest, and may be a repair.
    return run.cause === 'backfill' && (run.dataDigest ?? digest) === digest
  }
  return runs
    .filter((one) => one.revision > revision)
    .map((one) => one.row)
    .filter((run) => fromMs <= run.scheduledMs && run.scheduledMs <= toMs && repeats(run))
    .filter(({ lane }) => !row.lane || lane === row.lane)
}

/** Returns the operation that marks a tick as repaired, if a row may outlast its run. */
export function createMarkOps(keys: CronKeys, index: LiveIndex, record: RunRecord): Op[] {
  const { job, run, lane, cause, scheduledMs, outcome, dataDigest } = record
  if (cause !== 'backfill' || outcome !== 'success') return []
  const isWanted = isRepair(record)
    ? findOrigin(record) === ''
    : !dataDigest &&
      listPauses(index, job).some(([fromMs, toMs]) => fromMs < scheduledMs && scheduledMs <= toMs)
  const key = `${keys.marksPrefix(job)}${runName(scheduledMs)}@${lane}`
  const mark = { run, lane, cause, scheduledMs, outcome, dataDigest }
  return isWanted ? [op.put(key, JSON.stringify(mark))] : []
}

/** Returns the operation that deletes the marks before all rows that need them. */
export function createMarkPruning(
  keys: CronKeys,
  index: LiveIndex,
  job: string,
  missed: DroppedRow | undefined,
): Op {
  const startsMs = [missed?.fromMs ?? [], listPauses(index, job).map(([fromMs]) => fromMs)].flat()
  const prefix = keys.marksPrefix(job)
  return op.delete(
    startsMs.length > 0
      ? { from: prefix, to: prefix + runName(Math.min(...startsMs)) }
      : { prefix },
  )
}

/** Lists the pauses of a job whose start is known. */
function listPauses(index: LiveIndex, job: string) {
  return index.pausesFor(job).flatMap((pause) => {
    if (pause === undefined) return []
    const current = pause.value.paused
      ? [[pause.value.atMs, Number.POSITIVE_INFINITY] as const]
      : []
    return [...listPeriods(pause.value), ...current].filter(([fromMs]) => fromMs > 0)
  })
}
