/**
 * Restores a group after the store has come back empty or from an older backup.
 *
 * - Jobs that this node had put are put back if they are missing or outdated.
 * - The last handled tick of each job is restored, so that no tick runs twice.
 */

import { compare, type Keyspace, op } from '../../../client/index.js'
import { Slices } from '../../core/slices.js'
import { jobCodec } from '../store/codecs.js'
import type { JobRecord } from '../store/job.js'
import type { CronKeys, LaneId } from '../store/keys.js'
import type { IndexedJob, LiveIndex } from '../store/live-index.js'
import type { LaneState } from '../store/records.js'
import type { ClaimContext } from './claim-context.js'
import type { OwnJobs } from './own-jobs.js'

interface LaneCounter {
  readonly id: LaneId
  readonly state: LaneState
}

/** The group before the store was replaced. */
export interface GroupSnapshot {
  /** The last index of the old store, which no longer changes. */
  readonly index: LiveIndex
  /** Revision of the new store when the client noticed the replacement. Later changes are kept. */
  readonly revision: number
}

/** Upper bound on counters per transaction. */
const COUNTERS_MAX = 50
/** Upper bound on jobs that are restored at the same time. */
const RESTORES_MAX = 32

/**
 * Restores whatever is missing or outdated in the new store. Can safely be called again, and on
 * several nodes at once.
 *
 * @returns false if another client has changed a job in the meantime; call it again once the index
 *   is up to date.
 * @throws {ConclaveError} `unavailable`, ….
 */
export async function restoreGroup(
  context: ClaimContext,
  snapshot: GroupSnapshot,
  ownJobs: OwnJobs,
): Promise<boolean> {
  const slices = new Slices(context.client.clock)
  let isDone = true
  let pending: Promise<boolean>[] = []
  const settle = async () => {
    if ((await Promise.all(pending)).includes(false)) isDone = false
    pending = []
  }
  for (const { value } of snapshot.index.jobs.values()) {
    pending.push(restoreIfOutdated(context, snapshot, ownJobs, value))
    if (pending.length < RESTORES_MAX) continue
    await settle()
    if (slices.count()) await slices.next()
  }
  await settle()
  return isDone
}

async function restoreIfOutdated(
  { client, keys, index }: ClaimContext,
  snapshot: GroupSnapshot,
  ownJobs: OwnJobs,
  record: JobRecord,
): Promise<boolean> {
  const { name } = record
  const counters = snapshot.index
    .lanesOf(name)
    .flatMap(({ id, state }) => (state === undefined ? [] : [{ id, state: state.value }]))
  const stored = index.jobs.get(name)
  if (ownJobs.has(name) && isOlderVersion(stored, record, snapshot.revision)) {
    const revision = await restoreJob(client, keys, index, record, counters)
    if (revision !== undefined) ownJobs.add(name, revision)
    return revision !== undefined
  }
  if (stored !== undefined && ownJobs.has(name)) ownJobs.add(name, stored.modRevision)
  // If `runAtMs` differs, the job has been put with another time. It must run then, so its
  // counter is not restored.
  if (stored === undefined || stored.value.runAtMs !== record.runAtMs) return true
  for (const { id, state } of counters) {
    const lastMs = index.findLane(id)?.state?.value.lastMs
    if (lastMs === undefined || lastMs < state.lastMs) await restoreCounter(client, keys, id, state)
  }
  return true
}

/** Whether the stored job is missing, or comes from a backup that is older than the snapshot. */
function isOlderVersion(
  stored: IndexedJob | undefined,
  record: JobRecord,
  revision: number,
): boolean {
  if (stored === undefined) return true
  const isFromBackup =
    stored.modRevision <= revision && timesSetMs(stored.value) <= timesSetMs(record)
  return isFromBackup && serializeDefinition(stored.value) !== serializeDefinition(record)
}

/**
 * Returns the time at which a job's schedule was set, on the wall clock of the client that set it.
 */
function timesSetMs({ times, sinceMs }: JobRecord): number {
  return times?.atMs ?? sinceMs
}

/** Serializes a job as the user put it, without the derived fields. */
function serializeDefinition({ times: _times, sinceMs: _sinceMs, ...definition }: JobRecord) {
  return JSON.stringify(Object.entries(definition).sort(([a], [b]) => (a < b ? -1 : 1)))
}

/**
 * Puts a job and its counters in one transaction.
 *
 * @returns its revision; undefined if one of them has changed.
 */
async function restoreJob(
  client: Keyspace,
  keys: CronKeys,
  index: LiveIndex,
  { times, ...record }: JobRecord,
  counters: readonly LaneCounter[],
): Promise<number | undefined> {
  const key = keys.job(record.name)
  // The stored revision belongs to the old store. Without it, the revision of this put applies.
  const { revision: _revision, ...newTimes } = times ?? { atMs: record.sinceMs }
  const job = times === undefined ? record : { ...record, times: newTimes }
  const restored = counters.slice(0, COUNTERS_MAX).map(({ id, state }) => {
    const stored = index.findLane(id)?.state
    const isAhead = stored !== undefined && stored.value.lastMs > state.lastMs
    return { key: keys.state(id), stored, state: isAhead ? stored.value : state }
  })
  const { succeeded, revision } = await client
    .txn()
    .if(
      compare(key).modRevision('=', index.jobs.get(record.name)?.modRevision ?? 0),
      ...restored.map((one) => compare(one.key).modRevision('=', one.stored?.modRevision ?? 0)),
    )
    .then(
      op.put(key, jobCodec.encode(job)),
      ...restored.map((one) => op.put(one.key, JSON.stringify(one.state))),
    )
    .commit()
  return succeeded ? revision : undefined
}

/** Restores the last handled tick of a lane, unless the store already contains a later one. */
async function restoreCounter(client: Keyspace, keys: CronKeys, id: LaneId, state: LaneState) {
  const key = keys.state(id)
  const kv = await client.kv.get(key)
  if (kv !== null && kv.json<LaneState>().lastMs >= state.lastMs) return
  await client
    .txn()
    .if(compare(key).modRevision('=', kv?.modRevision ?? 0))
    .then(op.put(key, JSON.stringify(state)))
    .commit()
}
