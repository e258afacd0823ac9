/**
 * The counters of a job that has never run, at its first change. Only then is it certain that its
 * parts have no counter because they have not run, and not because they were removed.
 */

import { compare, type Keyspace, op, type RequestOptions } from '../../../client/index.js'
import { nestOps } from '../../core/commits/nest-ops.js'
import type { JobRecord } from './job.js'
import type { StoredJob } from './job-record.js'
import type { CronKeys } from './keys.js'
import { listParts } from './placement.js'
import { type StoredLaneState, stateCodec } from './records.js'

/** Returns the counter of each part if the job has none, or undefined if it may have lost them. */
export function createFirstCounter(job: JobRecord): StoredLaneState | undefined {
  if (job.nodes === 'all' || job.times?.earlier) return undefined
  return { lastMs: job.sinceMs, ticks: 0, skipped: 0, missed: 0, hasStarted: false, by: '' }
}

/** Stores those counters before `next` replaces a schedule that has had a tick. */
export async function putFirstCounters(
  client: Keyspace,
  keys: CronKeys,
  { value, modRevision }: StoredJob,
  next: JobRecord,
  options: RequestOptions,
): Promise<void> {
  const counter = next.times?.earlier && createFirstCounter(value)
  // The lane of a job that has always had one node never loses its counter.
  if (!counter || [value, next].every(({ nodes = 1 }) => nodes === 1)) return
  const job = value.name
  const text = stateCodec.encode(counter)
  await client
    .txn()
    .if(compare(keys.job(job)).modRevision('=', modRevision))
    .if(...keys.statesOf(job).map((range) => compare(range).modRevision('<', 1)))
    .then(...nestOps(listParts(value).map((lane) => op.put(keys.state({ job, lane }), text))))
    .commit(options)
}
