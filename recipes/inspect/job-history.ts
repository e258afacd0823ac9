/** Reads a job's history in the order of its page, and finds out which rows have been repaired. */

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
import { isNamedAsRepair, isRepairable } from '../cron/store/rows.js'
import type { Reader } from './reader.js'
import type { Repair } from './summaries.js'

/** Upper bound on the newest runs among which a repair is moved to the place at which it ran. */
const PLACED_RUNS_MAX = 10_000

/**
 * Reads the runs before a cursor, newest first, each with its own cursor. A run's key has its scheduled
 * time, but a repair goes behind all runs that had ended before it.
 */
export async function readRuns(reader: Reader, prefix: string, count: number, after = '~') {
  const newest = { sort: 'key', order: 'descending' } as const
  const { kvs, count: total } = await reader.listKeys(
    { prefix },
    { ...newest, limit: PLACED_RUNS_MAX },
  )
  let latest = ''
  const placed = kvs
    .toSorted((a, b) => a.modRevision - b.modRevision)
    .map(({ keyString: key, modRevision }) => {
      const name = key.slice(prefix.length)
      if (name > latest) latest = name
      // The plus sorts before every character that can continue a run's name.
      const place = `${latest}+${String(modRevision).padStart(16, '0')}+${name}`
      return { key, cursor: isNamedAsRepair(name) ? place : name }
    })
    .filter(({ cursor }) => cursor < after)
    .sort((a, b) => (a.cursor < b.cursor ? 1 : -1))
    .slice(0, count)
  const read = await reader.readMany(placed.map(({ key }) => [key]))
  const runs = placed.flatMap(({ cursor }, i) => read[i]!.kvs.map((kv) => ({ kv, cursor })))
  if (placed.length === count || total === kvs.length) return runs
  const to = [prefix + after, kvs.at(-1)!.keyString].sort()[0]!
  const older = await reader.read({ from: prefix, to }, { ...newest, limit: count - placed.length })
  return [...runs, ...older.kvs.map((kv) => ({ kv, cursor: kv.keyString.slice(prefix.length) }))]
}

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
