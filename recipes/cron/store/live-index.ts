/**
 * Index of a group's records, by the job, lane or node that they belong to.
 *
 * It is filled key by key, from a read and then from a watch. A record that cannot be parsed is
 * reported and ignored, because a later version of this package may have written it.
 */

import type { KeyValue, ValueCodec } from '../../../client/index.js'
import { jobCodec, openRunCodec } from './codecs.js'
import type { JobRecord } from './job.js'
import { type CronKeys, type KeyParts, type LaneId, parseLaneName, WHOLE_GROUP } from './keys.js'
import { listPeriods } from './pause-record.js'
import { Placement } from './placement.js'
import {
  type AdditionRecord,
  type MarkerRecord,
  type MemberRecord,
  markerCodec,
  memberCodec,
  type OpenRunRecord,
  pauseCodec,
  type StoredLaneState,
  type StoredPause,
  type StoredRecord,
  stateCodec,
} from './records.js'
import { SharedTicks, type Ticks } from './ticks.js'

/** A job with its ticks. */
export interface IndexedJob extends StoredRecord<JobRecord> {
  readonly ticks: Ticks
}

/** Records of one lane. */
export interface LaneRecords {
  readonly id: LaneId
  state: StoredRecord<StoredLaneState> | undefined
  /** Keyed by the run's name. */
  openRuns: ReadonlyMap<string, StoredRecord<OpenRunRecord>>
  /** Keyed by the run's name. */
  markers: ReadonlyMap<string, StoredRecord<MarkerRecord>>
}

/** Shared by all lanes without runs, which are most of them. */
export const NO_RUNS: ReadonlyMap<string, never> = new Map<string, never>()

/** Records of one group. */
export class LiveIndex {
  readonly jobs = new Map<string, IndexedJob>()
  /** The records of the members, with their additions merged in. */
  readonly members = new Map<string, StoredRecord<MemberRecord>>()
  /** The records of the standby nodes, if they have been read. Members do not watch them. */
  readonly #standbys = new Map<string, MemberRecord>()
  readonly #pauses = new Map<string, StoredRecord<StoredPause>>()
  /** Keyed by job. */
  readonly #lanes = new Map<string, readonly LaneRecords[]>()
  /** Names of the jobs with `after`, by the job that they follow. */
  readonly #followers = new Map<string, Set<string>>()
  /** Number of jobs with the option `handler`, by its value. */
  readonly #handlerUses = new Map<string, number>()
  readonly #sharedTicks = new SharedTicks()
  readonly #keys: CronKeys
  readonly #onInvalidRecord: (error: unknown) => void
  readonly #wall: () => number
  #placement: Placement | undefined
  /** Incremented when a node joins, leaves, or changes its tags or handlers. */
  membersVersion = 0
  /** The jobs that the last of those changes concerns. Undefined if it may concern all. */
  changedJobs: readonly string[] | undefined

  /**
   * @param onInvalidRecord called for records that cannot be parsed.
   * @param getWallMs returns the current time. If a job or a pause has a later time, it comes from
   *   a clock that was ahead, and the current time is used instead. Default: such times are kept.
   */
  constructor(
    keys: CronKeys,
    onInvalidRecord: (error: unknown) => void = () => {},
    getWallMs: () => number = () => Number.POSITIVE_INFINITY,
  ) {
    this.#keys = keys
    this.#onInvalidRecord = onInvalidRecord
    this.#wall = getWallMs
  }

  /**
   * Adds or updates a key. Returns the parsed key.
   *
   * @param isEvent whether the key comes from a watch. The run of a new marker then starts now at
   *   the earliest: the marker has the time at which its claim was sent, perhaps before an outage.
   */
  put(kv: KeyValue, isEvent = false): KeyParts | undefined {
    const parts = this.#keys.parse(kv.keyString)
    try {
      if (parts !== undefined) this.#put(parts, kv, isEvent)
      else if (kv.keyString.startsWith(this.#keys.standbys.prefix)) this.#putStandby(kv)
    } catch (error) {
      if (parts !== undefined) this.#delete(parts)
      this.#onInvalidRecord(error)
    }
    return parts
  }

  /** Removes a key. Returns the parsed key. */
  delete(key: string): KeyParts | undefined {
    const parts = this.#keys.parse(key)
    if (parts !== undefined) this.#delete(parts)
    return parts
  }

  /** Assigns jobs to the current nodes. */
  get placement(): Placement {
    this.#placement ??= new Placement(
      [...this.members].map(([name, { value }]) => [name, toCapabilities(value)]),
      this.standbys.map((record) => [record.node, toCapabilities(record)]),
    )
    return this.#placement
  }

  /** The standby nodes that have been read. The key of a node's earlier process does not count. */
  get standbys(): MemberRecord[] {
    return [...this.#standbys.values()].filter(({ node }) => !this.members.has(node))
  }

  /** Returns the pauses of the job and of the group. */
  pausesFor(job: string): readonly (StoredRecord<StoredPause> | undefined)[] {
    return [this.#pauses.get(job), this.#pauses.get(WHOLE_GROUP)]
  }

  /** Returns the lanes of a job that have records. */
  lanesOf(job: string): readonly LaneRecords[] {
    return this.#lanes.get(job) ?? []
  }

  /** Returns the records of a lane, if it has any. */
  findLane({ job, lane }: LaneId): LaneRecords | undefined {
    return this.#lanes.get(job)?.find(({ id }) => id.lane === lane)
  }

  /** Yields the jobs whose option `after` names this job. */
  *followersOf(job: string): Generator<IndexedJob> {
    for (const name of this.#followers.get(job) ?? []) yield this.jobs.get(name)!
  }

  #put({ kind, name, run }: KeyParts, kv: KeyValue, isEvent: boolean): void {
    if (kind === 'jobs') this.#putJob(name, kv)
    else if (kind === 'members') this.#putMember(name, toStoredRecord(kv, memberCodec))
    else if (kind === 'paused') {
      const pause = toStoredRecord(kv, pauseCodec)
      const wallMs = this.#wall()
      const periods = listPeriods(pause.value).map(
        ([fromMs, toMs]) => [fromMs, Math.min(toMs, wallMs)] as const,
      )
      // A record that is paused stays as it is, because it has no period for the current pause.
      const value = pause.value.paused ? pause.value : { ...pause.value, periods }
      this.#pauses.set(name, { ...pause, value })
    } else {
      const lane = this.#getLane(name)
      if (kind === 'states') lane.state = toStoredRecord(kv, stateCodec)
      else if (kind === 'open')
        lane.openRuns = setRun(lane.openRuns, run, toStoredRecord(kv, openRunCodec))
      else lane.markers = setRun(lane.markers, run, this.#toMarker(kv, isEvent))
    }
  }

  #putStandby(kv: KeyValue): void {
    const record = kv.json<MemberRecord>()
    if (typeof record.node !== 'string' || !Array.isArray(record.handlers)) return
    this.#standbys.set(record.node, record)
    this.#changeMembers()
  }

  #putMember(name: string, stored: StoredRecord<MemberRecord | AdditionRecord>): void {
    const { value } = stored
    if ('addsTo' in value) {
      this.#mergeAddition(value, stored.modRevision)
      return
    }
    const member = { ...stored, value }
    const before = this.members.get(name)
    if (serializeCapabilities(member) !== (before && serializeCapabilities(before)))
      this.#changeMembers()
    this.members.set(name, member)
  }

  /**
   * An addition follows its node's record in the order of both keys and revisions. It is deleted
   * only when that record is replaced or deleted, so its own deletion changes nothing.
   */
  #mergeAddition(addition: AdditionRecord, revision: number): void {
    const member = this.members.get(addition.addsTo)
    // An older addition belongs to an earlier process with the same name.
    if (member === undefined || revision < member.modRevision) return
    const handlers = member.value.handlers.concat(addition.added)
    const declared = (member.value.declared ?? []).concat(addition.declared)
    this.members.set(addition.addsTo, { ...member, value: { ...member.value, handlers, declared } })
    this.#placement?.addHandlers(addition.addsTo, addition.added)
    this.membersVersion++
    const isShared = addition.added.some((handler) => this.#handlerUses.has(handler))
    this.changedJobs = isShared ? undefined : addition.added
  }

  #toMarker(kv: KeyValue, isEvent: boolean): StoredRecord<MarkerRecord> {
    const marker = toStoredRecord(kv, markerCodec)
    if (!isEvent || kv.version > 1) return marker
    const startedMs = Math.max(marker.value.startedMs, this.#wall())
    return { ...marker, value: { ...marker.value, startedMs } }
  }

  #putJob(name: string, kv: KeyValue): void {
    const { value: stored, key, createRevision, modRevision, lease } = toStoredRecord(kv, jobCodec)
    const wallMs = this.#wall()
    const value = stored.sinceMs > wallMs ? { ...stored, sinceMs: wallMs } : stored
    const ticks = this.#sharedTicks.acquire(value)
    this.#releaseJob(name)
    this.jobs.set(name, { value, key, createRevision, modRevision, lease, ticks })
    this.#countHandler(value, 1)
    const followed = value.after?.job
    if (followed !== undefined) this.#followers.getOrInsert(followed, new Set()).add(name)
  }

  /** Undoes what {@link #putJob} has added for the current record of a job. */
  #releaseJob(name: string): void {
    const job = this.jobs.get(name)?.value
    if (job === undefined) return
    this.#sharedTicks.release(job)
    this.#countHandler(job, -1)
    const followed = job.after?.job
    if (followed === undefined) return
    const followers = this.#followers.get(followed)!
    followers.delete(name)
    if (followers.size === 0) this.#followers.delete(followed)
  }

  #countHandler({ handler }: JobRecord, change: number): void {
    if (handler === undefined) return
    const count = (this.#handlerUses.get(handler) ?? 0) + change
    if (count === 0) this.#handlerUses.delete(handler)
    else this.#handlerUses.set(handler, count)
  }

  #changeMembers(): void {
    this.membersVersion++
    this.changedJobs = undefined
    this.#placement = undefined
  }

  #delete({ kind, name, run }: KeyParts): void {
    if (kind === 'jobs') {
      this.#releaseJob(name)
      this.jobs.delete(name)
    } else if (kind === 'members') {
      if (this.members.delete(name)) this.#changeMembers()
    } else if (kind === 'paused') this.#pauses.delete(name)
    else {
      const lane = this.findLane(parseLaneName(name))
      if (lane === undefined) return
      if (kind === 'states') lane.state = undefined
      else if (kind === 'open') lane.openRuns = deleteRun(lane.openRuns, run)
      else lane.markers = deleteRun(lane.markers, run)
      if (lane.state !== undefined || lane.openRuns.size + lane.markers.size > 0) return
      const others = this.lanesOf(lane.id.job).filter((one) => one !== lane)
      if (others.length === 0) this.#lanes.delete(lane.id.job)
      else this.#lanes.set(lane.id.job, others)
    }
  }

  #getLane(name: string): LaneRecords {
    const id = parseLaneName(name)
    let lane = this.findLane(id)
    if (lane === undefined) {
      lane = { id, state: undefined, openRuns: NO_RUNS, markers: NO_RUNS }
      this.#lanes.set(id.job, this.lanesOf(id.job).concat(lane))
    }
    return lane
  }
}

function toCapabilities({ tags, handlers }: MemberRecord) {
  return { tags: tags ?? {}, handlers: new Set(handlers) }
}

function setRun<T>(runs: ReadonlyMap<string, T>, name: string, record: T): Map<string, T> {
  return (runs === NO_RUNS ? new Map<string, T>() : (runs as Map<string, T>)).set(name, record)
}

function deleteRun<T>(runs: ReadonlyMap<string, T>, name: string): ReadonlyMap<string, T> {
  ;(runs as Map<string, T>).delete(name)
  return runs.size === 0 ? NO_RUNS : runs
}

/** Returns a node's tags, handlers, declarations and start time as text, for comparison. */
function serializeCapabilities({ value }: StoredRecord<MemberRecord>): string {
  return JSON.stringify([value.tags, value.handlers, value.declared, value.sinceMs])
}

/** Parses a record. @throws {ConclaveError} `invalid-value`. */
function toStoredRecord<T>(kv: KeyValue, codec: ValueCodec<T>): StoredRecord<T> {
  const { createRevision, modRevision, lease, keyString: key } = kv
  return { value: kv.decode(codec), key, createRevision, modRevision, lease }
}
