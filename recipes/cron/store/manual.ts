/**
 * Creates runs that users request: triggers and backfills.
 *
 * Each run is stored as a waiting run, and the node responsible for the job starts it.
 */

import {
  ConclaveError,
  compare,
  type Keyspace,
  op,
  type RequestOptions,
} from '../../../client/index.js'
import { describeValue, invalidArgument, randomId } from '../../../client/internal.js'
import { checkJson } from '../../core/checks/values.js'
import { explainNoRoom, markBacklog } from '../../core/no-room.js'
import { checkOverlap } from './check-job.js'
import { DEFAULTS, type OverlapOption, toStoredSpelling } from './job.js'
import { type CronKeys, type LaneId, runName } from './keys.js'
import type { IndexedJob } from './live-index.js'
import { readJob } from './read-group.js'
import type { OpenRunRecord, RunCause } from './records.js'
import { retryUnknownOutcome } from './requests.js'

/** Options for `Cron.trigger` and `Cron.backfill`. */
export interface TriggerOptions extends RequestOptions {
  /** What to do if a run is active. Default: the job's policy; `buffer-all` for a backfill. */
  readonly overlap?: OverlapOption
  /** Passed to the handler instead of the job's data. Must be representable in JSON. */
  readonly data?: unknown
}

/** Maximum number of ticks in a backfill. */
const BACKFILL_MAX = 1_000
/** Records per transaction. */
const WRITES_MAX = 50

/**
 * Requests an immediate run. Creates it exactly once, even if the write has to be retried.
 *
 * @returns the name of the run.
 * @throws {ConclaveError} `not-found`: there is no such job; `failed-precondition`: the job runs on
 *   all nodes, and no node is running.
 */
export async function triggerRun(
  client: Keyspace,
  keys: CronKeys,
  name: string,
  { overlap, data, ...options }: TriggerOptions,
): Promise<string> {
  checkOverlap(overlap)
  if (data !== undefined) checkJson(data, 'data')
  const { job, lanes } = await readLanes(client, keys, name, options)
  const nowMs = client.clock.wall()
  const run = `${runName(nowMs)}-${randomId(client.random).toString(16)}`
  const records = lanes.map((lane) => {
    const record = createWaitingRun(job, lane, {
      run,
      scheduledMs: nowMs,
      dueMs: nowMs,
      cause: 'trigger',
    })
    const overrides = {
      ...(overlap && { overlap: toStoredSpelling(overlap) }),
      ...(data !== undefined && { data }),
    }
    return { ...record, ...overrides }
  })
  await writeAll(client, keys, job, records, options)
  return run
}

/**
 * Requests a run for each tick after `fromMs` and up to `toMs`, even if it has already run.
 *
 * @returns the number of ticks.
 */
export async function backfillRuns(
  client: Keyspace,
  keys: CronKeys,
  name: string,
  times: { readonly fromMs: number; readonly toMs: number },
  { overlap = 'buffer-all', data, ...options }: TriggerOptions,
): Promise<number> {
  checkOverlap(overlap)
  const { fromMs, toMs } = times
  if (!(Number.isFinite(fromMs) && Number.isFinite(toMs) && fromMs < toMs))
    throw invalidArgument(
      `fromMs and toMs must be finite numbers with fromMs less than toMs, not ${describeValue(fromMs)} and ${describeValue(toMs)}.`,
    )
  if (data !== undefined) checkJson(data, 'data')
  const { job, lanes } = await readLanes(client, keys, name, options)
  const nowMs = client.clock.wall()
  const suffix = randomId(client.random).toString(16)
  const records: OpenRunRecord[] = []
  let count = 0
  for (let tickMs = job.ticks.next(fromMs); tickMs !== undefined; tickMs = job.ticks.next(tickMs)) {
    if (tickMs > toMs) break
    if (++count > BACKFILL_MAX)
      throw invalidArgument(
        `A backfill supports at most ${BACKFILL_MAX} ticks. Choose a shorter period.`,
      )
    const run = `${runName(tickMs)}-${suffix}`
    const fields = { run, scheduledMs: tickMs, dueMs: nowMs, cause: 'backfill' } as const
    const overrides = { overlap: toStoredSpelling(overlap), ...(data !== undefined && { data }) }
    for (const lane of lanes) records.push({ ...createWaitingRun(job, lane, fields), ...overrides })
  }
  await writeAll(client, keys, job, records, options)
  return count
}

/** Reads a job and determines its lanes. Only with `nodes: 'all'` do they depend on the nodes. */
async function readLanes(client: Keyspace, keys: CronKeys, name: string, options: RequestOptions) {
  let { job, index } = await readJob(client, keys, name, options)
  if (job.value.nodes === 'all')
    ({ job, index } = await readJob(client, keys, name, options, [{ prefix: keys.member('') }]))
  const names = [...index.placement.assign(job.value).lanes.keys()]
  if (names.length > 0) return { job, lanes: names.map((lane) => ({ job: name, lane })) }
  throw new ConclaveError(
    'failed-precondition',
    `No node can run the job '${job.value.name}': none has both its handler and the tags that it requires.`,
  )
}

function createWaitingRun(
  job: IndexedJob,
  { job: name, lane }: LaneId,
  fields: {
    readonly run: string
    readonly scheduledMs: number
    readonly dueMs: number
    readonly cause: RunCause
  },
): OpenRunRecord {
  const overlap = job.value.overlap ?? DEFAULTS.overlap
  return { job: name, lane, ...fields, overlap, phase: 'waiting', attempt: 1, losses: 0 }
}

/**
 * Writes waiting runs. A write with an unknown outcome is retried, provided that no run with the
 * same name exists.
 */
async function writeAll(
  client: Keyspace,
  keys: CronKeys,
  job: IndexedJob,
  records: readonly OpenRunRecord[],
  options: RequestOptions,
): Promise<void> {
  for (let i = 0; i < records.length; i += WRITES_MAX)
    await writePart(client, keys, job, records.slice(i, i + WRITES_MAX), options)
}

async function writePart(
  client: Keyspace,
  keys: CronKeys,
  job: IndexedJob,
  records: readonly OpenRunRecord[],
  options: RequestOptions,
): Promise<void> {
  const notWritten = records.flatMap((one) => [
    compare(keys.openRun(one, one.run)).missing(),
    compare(keys.history(one, one.run)).missing(),
  ])
  await retryUnknownOutcome(client, options, async (request, isRetry) => {
    const { succeeded } = await markBacklog(client.txn(), keys.openPrefix)
      .if(compare(job.key).exists(), ...notWritten)
      .then(...records.map((one) => op.put(keys.openRun(one, one.run), JSON.stringify(one))))
      .commit(request)
      .catch((error: unknown) => {
        const what = `more runs of the job '${job.value.name}'`
        throw explainNoRoom(error, what, 'Let the waiting runs of its group end first.')
      })
    if (!succeeded && !isRetry)
      throw new ConclaveError('not-found', `The job '${job.value.name}' was removed.`)
  })
}
