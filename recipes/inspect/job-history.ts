/** Finds out which rows of a job's history have been repaired. */

import type { DroppedRow } from '../cron/store/dropped-ticks.js'
import type { CronKeys } from '../cron/store/keys.js'
import type { RunRecord } from '../cron/store/records.js'
import {
  listRepeats,
  listSuccessReads,
  parseSuccesses,
  type StoredRow,
  toSpan,
} from '../cron/store/repairs.js'
import { isRepairable } from '../cron/store/rows.js'
import type { Reader } from './reader.js'
import type { Repair } from './summaries.js'

/** Returns a function that sets `isRepaired` on one of `rows` if each of its times has succeeded since. */
export async function readRepairs(
  reader: Reader,
  keys: CronKeys,
  job: string,
  rows: readonly StoredRow[],
) {
  const repairable = rows.filter(({ row }) => isRepairable(row))
  const read =
    repairable.length > 0 ? await reader.readMany(listSuccessReads(keys, job, repairable)) : []
  const successes = parseSuccesses(read.flatMap(({ kvs }) => kvs))
  return <Row extends RunRecord | DroppedRow>(stored: StoredRow<Row>): Row & Repair => {
    const { row } = stored
    const repeats = isRepairable(row) ? listRepeats(stored, successes) : []
    const { size } = new Set(repeats.map(({ scheduledMs }) => scheduledMs))
    return size >= toSpan(row).count ? { ...row, isRepaired: true } : row
  }
}
