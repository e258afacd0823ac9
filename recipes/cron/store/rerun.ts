/** Requests the repair of a row of the history; repairs.ts says which of its times are left. */

import {
  ConclaveError,
  type Keyspace,
  op,
  type RangeResult,
  type RequestOptions,
} from '../../../client/index.js'
import { pickRequestOptions, randomId } from '../../../client/internal.js'
import type { DroppedRow } from './dropped-ticks.js'
import type { CronKeys } from './keys.js'
import { type IndexedJob, LiveIndex } from './live-index.js'
import { listLostRuns } from './lost-runs.js'
import { BACKFILL_MAX, createBackfillRun, readLanes, writeAll } from './manual.js'
import { isRequested } from './records.js'
import {
  digestData,
  listRepeats,
  listSuccessReads,
  parseSuccesses,
  type StoredRow,
} from './repairs.js'
import { findOrigin, REPAIR } from './rows.js'
import { createTicks, hasTick, listUpcomingTicks } from './ticks.js'

const CONFLICTS_MAX = 100

/**
 * Requests a run for each time of a row that has not succeeded, and is neither waiting nor running. The
 * runs have the row's lane and data.
 *
 * @returns the number of times.
 * @throws {ConclaveError} `failed-precondition`: the job no longer has that lane or those ticks,
 *   or the row does not say which data its run had.
 */
export async function rerunRow(
  client: Keyspace,
  keys: CronKeys,
  name: string,
  stored: StoredRow,
  options: RequestOptions,
): Promise<number> {
  const { row } = stored
  if ('run' in row && isRequested(row) && row.data === undefined && !row.hasJobData)
    throw new ConclaveError(
      'failed-precondition',
      `The history does not have the data of the run ${row.run}. Trigger the job with that data instead.`,
    )
  const { job, ...read } = await readLanes(client, keys, name, options)
  const lanes = read.lanes.filter(({ lane }) => !row.lane || lane === row.lane)
  if (lanes.length === 0)
    throw new ConclaveError(
      'failed-precondition',
      `The job no longer has the part '${row.lane}'. Trigger the job instead.`,
    )
  const times = 'fromMs' in row ? listDroppedTicks(job, row) : [row.scheduledMs]
  const backfill = {
    suffix: randomId(client.random).toString(16) + REPAIR + findOrigin(row),
    dueMs: client.clock.wall(),
    data: 'fromMs' in row ? undefined : row.data,
  }
  const runs = times.flatMap((ms) =>
    lanes.map((lane) => createBackfillRun(job, lane, ms, backfill)),
  )
  const requested = new Set<number>()
  for (let conflicts = 0; conflicts < CONFLICTS_MAX; conflicts++) {
    const { repeats, revision } = await readRepeats(client, keys, name, stored, options)
    const taken = new Set(repeats.map(({ scheduledMs, lane }) => `${scheduledMs}@${lane}`))
    const left = runs.filter(({ scheduledMs, lane }) => !taken.has(`${scheduledMs}@${lane}`))
    const count = await writeAll(
      client,
      keys,
      { job, revision, guard: keys.lastRepair(name) },
      left,
      options,
    )
    for (const { scheduledMs } of left.slice(0, count)) requested.add(scheduledMs)
    if (count === left.length) return requested.size
  }
  throw new ConclaveError(
    'conflict',
    `Could not repair the row: other clients repaired the job '${name}' ${CONFLICTS_MAX} times in the meantime. Try again.`,
  )
}

/** Reads the runs that repeat a time of the row, and are open or have succeeded. */
async function readRepeats(
  client: Keyspace,
  keys: CronKeys,
  name: string,
  stored: StoredRow,
  options: RequestOptions,
) {
  const live = [keys.job(name), ...keys.openRunsOf(name), ...keys.markersOf(name)]
  const { responses, revision } = await client
    .txn()
    .then(...listSuccessReads(keys, name, [stored]).map(([range, limit]) => op.get(range, limit)))
    .then(...live.map((range) => op.get(range)))
    .commit(pickRequestOptions(options))
  const [runs, marks, ...others] = (responses as readonly RangeResult[]).map(({ kvs }) => kvs)
  const index = new LiveIndex(keys)
  for (const kv of others.flat()) index.put(kv)
  const lost = listLostRuns(index, name)
  const open = index
    .lanesOf(name)
    .flatMap(({ openRuns }) => [...openRuns.values()].map(({ value }) => value))
    .filter(({ run, lane }) => !lost.some((one) => one.run === run && one.lane === lane))
    .map((one) => ({
      row: { ...one, dataDigest: digestData(one) },
      revision: Number.POSITIVE_INFINITY,
    }))
  return {
    repeats: listRepeats(stored, [...open, ...parseSuccesses([...runs!, ...marks!])]),
    revision,
  }
}

/** Finds the times of a row in the job's schedule, or in an earlier one. */
function listDroppedTicks({ value, ticks }: IndexedJob, row: DroppedRow): number[] {
  const { cause, fromMs, toMs, count } = row
  if (count === 1 && cause !== 'overlap') return [fromMs]
  const earlier = (value.times?.earlier ?? []).map((one) =>
    createTicks({ ...one, name: value.name }),
  )
  for (const schedule of [ticks, ...earlier.reverse()]) {
    const all = listUpcomingTicks(schedule, fromMs - 1, 2 * BACKFILL_MAX).filter((ms) => ms <= toMs)
    // A change skips the ticks that the new schedule lacks, and the others can be late.
    const found = [all, all.filter((ms) => hasTick(ticks, ms) !== (cause === 'rescheduled'))].find(
      (times) => times.length === count && times[0] === fromMs && times.at(-1) === toMs,
    )
    if (found !== undefined && count <= BACKFILL_MAX) return found
  }
  const hint =
    cause === 'overlap' ? ' The history does not keep the data of a skipped trigger.' : ''
  throw new ConclaveError(
    'failed-precondition',
    `The row is not a series of at most ${BACKFILL_MAX} ticks of the job's schedule.${hint} Use a backfill or a trigger instead.`,
  )
}
