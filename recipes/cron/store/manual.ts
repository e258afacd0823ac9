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
import { describeValue, invalidArgument, randomId, withTimeLeft } from '../../../client/internal.js'
import { nestOps } from '../../core/commits/nest-ops.js'
import { explainNoRoom, markBacklog } from '../../core/no-room.js'
import { checkOverlap } from './check-job.js'
import { openRunCodec } from './codecs.js'
import { DEFAULTS, type OverlapOption } from './job.js'
import { type CronKeys, type LaneId, runName } from './keys.js'
import type { IndexedJob } from './live-index.js'
import { noteNode } from './placement.js'
import { listNodeRanges, readJob } from './read-group.js'
import type { OpenRunRecord, RunCause } from './records.js'
import { retryUnknownOutcome } from './requests.js'
import { compareFence, settlePut } from './unanswered-put.js'

/** Options for `Cron.trigger` and `Cron.backfill`. */
export interface TriggerOptions extends RequestOptions {
  /** What to do if a run is active. Default: wait, unless the job of a trigger sets `overlap`. */
  readonly overlap?: OverlapOption | undefined
  /** Passed to the handler instead of the job's data. Must be representable in JSON. */
  readonly data?: unknown
}

/** Maximum number of ticks in a backfill. */
export const BACKFILL_MAX = 1_000
/** Upper bounds on one transaction: what `nestOps` can hold, and half of the default request size. */
const WRITES_MAX = 2_500
const BYTES_MAX = 768 * 1_024
const CONFLICTS_MAX = 10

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
  { overlap, data, ...rest }: TriggerOptions,
): Promise<string> {
  const options = withTimeLeft(client.clock, rest)
  checkOverlap(overlap)
  const { job, lanes, revision } = await readLanes(client, keys, name, options)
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
      ...(overlap && { overlap }),
      ...(data !== undefined && { data }),
    }
    return { ...record, ...overrides }
  })
  await writeAll(client, keys, { job, revision }, records, options)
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
  { overlap = 'buffer-all', data, ...rest }: TriggerOptions,
): Promise<number> {
  const options = withTimeLeft(client.clock, rest)
  checkOverlap(overlap)
  const { fromMs, toMs } = times
  if (!(Number.isFinite(fromMs) && Number.isFinite(toMs) && fromMs < toMs))
    throw invalidArgument(
      `fromMs and toMs must be finite numbers with fromMs less than toMs, not ${describeValue(fromMs)} and ${describeValue(toMs)}.`,
    )
  const read = await readLanes(client, keys, name, options)
  const ticks = listTicks(read.job, fromMs, toMs)
  const backfill = {
    suffix: randomId(client.random).toString(16),
    dueMs: client.clock.wall(),
    overlap,
    data,
  }
  const runs = ticks.flatMap((ms) =>
    read.lanes.map((lane) => createBackfillRun(read.job, lane, ms, backfill)),
  )
  await writeAll(client, keys, read, runs, options)
  return ticks.length
}

/** Lists the ticks after `fromMs` and up to `toMs`. */
function listTicks({ ticks }: IndexedJob, fromMs: number, toMs: number): number[] {
  const times: number[] = []
  for (let ms = ticks.next(fromMs); ms !== undefined && ms <= toMs; ms = ticks.next(ms))
    if (times.push(ms) > BACKFILL_MAX)
      throw invalidArgument(
        `A backfill supports at most ${BACKFILL_MAX} ticks. Choose a shorter period.`,
      )
  return times
}

/** Creates one run of a backfill or a repair. */
export function createBackfillRun(
  job: IndexedJob,
  lane: LaneId,
  scheduledMs: number,
  {
    suffix,
    dueMs,
    overlap = 'buffer-all',
    data,
  }: { suffix: string; dueMs: number } & Pick<TriggerOptions, 'overlap' | 'data'>,
): OpenRunRecord {
  const fields = {
    run: `${runName(scheduledMs)}-${suffix}`,
    scheduledMs,
    dueMs,
    cause: 'backfill',
  } as const
  return { ...createWaitingRun(job, lane, fields), overlap, ...(data !== undefined && { data }) }
}

/** Reads a job and determines its lanes. The nodes matter only if it runs on several. */
export async function readLanes(
  client: Keyspace,
  keys: CronKeys,
  name: string,
  options: RequestOptions,
) {
  let { job, index, revision } = await readJob(client, keys, name, options)
  if ((job.value.nodes ?? DEFAULTS.nodes) !== 1)
    ({ job, index, revision } = await readJob(client, keys, name, options, listNodeRanges(keys)))
  const lanes = [...index.placement.assign(job.value).lanes].map(([lane, workers]) => ({
    ...{ job: name, lane },
    ...noteNode(job.value, workers),
  }))
  if (lanes.length > 0) return { job, revision, lanes }
  throw new ConclaveError(
    'failed-precondition',
    `No node can run the job '${job.value.name}': none has both its handler and the tags that it requires.`,
  )
}

function createWaitingRun(
  job: IndexedJob,
  lane: LaneId,
  fields: {
    readonly run: string
    readonly scheduledMs: number
    readonly dueMs: number
    readonly cause: RunCause
  },
): OpenRunRecord {
  const overlap = job.value.overlap ?? 'buffer-all'
  return { ...lane, ...fields, overlap, phase: 'waiting', attempt: 1, losses: 0 }
}

/** A job, and a revision of the store at which it existed. */
interface ReadJob {
  readonly job: IndexedJob
  readonly revision: number
  /** A key that must not have changed since, and that the write changes. */
  readonly guard?: string
}

/**
 * Writes waiting runs: in one transaction, unless they exceed its bounds.
 *
 * @returns the number of written runs, which is lower only if the guard has changed.
 */
export async function writeAll(
  client: Keyspace,
  keys: CronKeys,
  read: ReadJob,
  records: readonly OpenRunRecord[],
  options: RequestOptions,
): Promise<number> {
  const [first] = records
  if (first === undefined) return 0
  const bytes = Buffer.byteLength(keys.openRun(first, first.run) + openRunCodec.encode(first))
  const size = Math.max(1, Math.min(WRITES_MAX, Math.floor(BYTES_MAX / bytes)))
  for (let i = 0, { revision } = read; i < records.length; i += size) {
    revision = await writePart(
      client,
      keys,
      { ...read, revision },
      records.slice(i, i + size),
      options,
    )
    if (revision === 0) return i
  }
  return records.length
}

/**
 * Writes runs exactly once, and returns the revision, or 0 if the guard has changed. After a lost response, their keys prove
 * nothing: a run may have ended or been skipped without leaving a history.
 */
function writePart(
  client: Keyspace,
  keys: CronKeys,
  { job, revision: readRevision, guard }: ReadJob,
  records: readonly OpenRunRecord[],
  options: RequestOptions,
): Promise<number> {
  const puts = records.map((one) => ({
    key: keys.openRun(one, one.run),
    text: openRunCodec.encode(one),
  }))
  const first = { ...puts[0]!, fence: keys.fence, readRevision }
  const guards = guard === undefined ? [] : [guard]
  const what = `more runs of the job '${job.value.name}'`
  return retryUnknownOutcome(client, options, async (request, isRetry) => {
    const putRevision = isRetry ? await settlePut(client, first, request) : undefined
    if (putRevision !== undefined) return putRevision
    for (let conflicts = 0; conflicts < CONFLICTS_MAX; conflicts++) {
      const result = await markBacklog(client.txn(), keys.openPrefix)
        .if(compare(job.key).createRevision('=', job.createRevision), compareFence(first))
        .if(...guards.map((key) => compare(key).modRevision('<', readRevision + 1)))
        .then(...nestOps(puts.map(({ key, text }) => op.put(key, text))))
        .then(...guards.map((key) => op.put(key, '')))
        .else(op.get(job.key), op.get(guard ?? job.key))
        .commit(request)
        .catch((error: unknown) => {
          throw explainNoRoom(error, what, 'Let the waiting runs of its group end first.')
        })
      if (result.succeeded) return result.revision
      if (result.responses[0].kvs[0]?.createRevision !== job.createRevision) return undefined
      if (guard && (result.responses[1].kvs[0]?.modRevision ?? 0) > readRevision) return 0
      first.readRevision = result.revision
    }
    throw new ConclaveError(
      'conflict',
      `Could not store ${what}: other clients changed '${keys.fence}' ${CONFLICTS_MAX} times in the meantime. Try again.`,
    )
  }).then((revision) => {
    // Thrown here, because an error in a retry would be reported as an unknown outcome.
    if (revision !== undefined) return revision
    throw new ConclaveError('not-found', `The job '${job.value.name}' was removed.`)
  })
}
