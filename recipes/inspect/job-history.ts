/** Finds out which rows of a job's history have been repaired. */

import type { KeyValue } from '../../client/index.js'
import type { DroppedRow } from '../cron/store/dropped-ticks.js'
import { type CronKeys, runName } from '../cron/store/keys.js'
import type { RunRecord } from '../cron/store/records.js'
import { isRepairable } from '../cron/store/rows.js'
import type { Reader } from './reader.js'

/** A row of a history, and the revision at which it was stored. */
export interface StoredRow<Row> {
  readonly row: Row
  readonly revision: number
}

/** Upper bound on the runs that are read to find the repairs of a page. */
const RUNS_MAX = 2_000

/**
 * Returns a function that sets `isRepaired` on one of `rows` if each of its times has succeeded in
 * its lane since. The history is pruned in the order of the runs' ends, so a repair outlasts its row.
 */
export async function readRepairs(
  reader: Reader,
  keys: CronKeys,
  job: string,
  rows: readonly StoredRow<RunRecord | DroppedRow>[],
  parse: (kv: KeyValue) => StoredRow<RunRecord>[],
) {
  const spans = rows.filter(({ row }) => isRepairable(row)).map(({ row }) => toSpan(row))
  const toKey = (ms: number) => keys.historyPrefix(job) + runName(ms)
  const from = toKey(Math.min(...spans.map(({ fromMs }) => fromMs)))
  const to = toKey(Math.max(...spans.map(({ toMs }) => toMs)) + 1)
  const kvs = spans.length > 0 ? (await reader.read({ from, to }, { limit: RUNS_MAX })).kvs : []
  const successes = kvs.flatMap(parse).filter(({ row }) => row.outcome === 'success')
  return <Row extends RunRecord | DroppedRow>({ row, revision }: StoredRow<Row>): Row => {
    if (!isRepairable(row)) return row
    const { fromMs, toMs, count } = toSpan(row)
    const times = successes
      .filter((one) => one.revision > revision && (!row.lane || one.row.lane === row.lane))
      .map((one) => one.row.scheduledMs)
      .filter((ms) => fromMs <= ms && ms <= toMs)
    return new Set(times).size >= count ? { ...row, isRepaired: true } : row
  }
}

function toSpan(row: RunRecord | DroppedRow) {
  return 'fromMs' in row ? row : { fromMs: row.scheduledMs, toMs: row.scheduledMs, count: 1 }
}
