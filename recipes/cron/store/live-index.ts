/**
 * Index of a group's records, by the job, lane or node that they belong to.
 *
 * It is filled key by key, from a cache or from a single read. A record that cannot be parsed is
 * reported and ignored, because a later version of this package may have written it.
 */

import type { KeyValue } from '../../../client/index.js'
import { type JobRecord, jobCodec } from './job.js'
import type { CronKeys, KeyParts, LaneId } from './keys.js'
import { parseLaneName, WHOLE_GROUP } from './keys.js'
import {
  type LaneState,
  type MarkerRecord,
  type MemberRecord,
  markerCodec,
  memberCodec,
  type OpenRunRecord,
  openRunCodec,
  type PauseRecord,
  pauseCodec,
  stateCodec,
} from './records.js'
import { type StoredRecord, toStoredRecord } from './stored-record.js'
import { createTicks, type Ticks } from './ticks.js'

/** A job with its ticks. */
export interface IndexedJob extends StoredRecord<JobRecord> {
  readonly ticks: Ticks
}

/** Records of one lane. */
export interface LaneRecords {
  readonly id: LaneId
  state: StoredRecord<LaneState> | undefined
  /** Keyed by the run's name. */
  readonly openRuns: Map<string, StoredRecord<OpenRunRecord>>
  /** Keyed by the run's name. */
  readonly markers: Map<string, StoredRecord<MarkerRecord>>
}

/** Records of one group. */
export class LiveIndex {
  readonly jobs = new Map<string, IndexedJob>()
  readonly members = new Map<string, StoredRecord<MemberRecord>>()
  readonly pauses = new Map<string, StoredRecord<PauseRecord>>()
  /** Keyed by the lane's name. */
  readonly lanes = new Map<string, LaneRecords>()
  readonly #keys: CronKeys
  readonly #onInvalidRecord: (error: unknown) => void
  readonly #wall: () => number
  /** Incremented when a node joins, leaves, or changes its tags or handlers. */
  membersVersion = 0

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

  /** Adds or updates a key. Returns the parsed key. */
  put(kv: KeyValue): KeyParts | undefined {
    const parts = this.#keys.parse(kv.keyString)
    if (parts === undefined) return undefined
    try {
      this.#put(parts, kv)
    } catch (error) {
      this.#delete(parts)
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

  /** Removes all records. */
  clear(): void {
    this.membersVersion++
    for (const map of [this.jobs, this.members, this.pauses, this.lanes]) map.clear()
  }

  /** Returns the pauses of the job and of the group. */
  pausesFor(job: string): readonly (StoredRecord<PauseRecord> | undefined)[] {
    return [this.pauses.get(job), this.pauses.get(WHOLE_GROUP)]
  }

  #put({ kind, name, run }: KeyParts, kv: KeyValue): void {
    switch (kind) {
      case 'jobs': {
        const job = toStoredRecord(kv, jobCodec)
        const value = { ...job.value, sinceMs: Math.min(job.value.sinceMs, this.#wall()) }
        this.jobs.set(name, { ...job, value, ticks: createTicks(value) })
        return
      }
      case 'members': {
        const member = toStoredRecord(kv, memberCodec)
        const before = this.members.get(name)
        if (before === undefined || serializeCapabilities(before) !== serializeCapabilities(member))
          this.membersVersion++
        this.members.set(name, member)
        return
      }
      case 'paused': {
        const pause = toStoredRecord(kv, pauseCodec)
        const value = { ...pause.value, atMs: Math.min(pause.value.atMs, this.#wall()) }
        this.pauses.set(name, { ...pause, value })
        return
      }
      case 'states':
        this.#getLane(name).state = toStoredRecord(kv, stateCodec)
        return
      case 'open':
        this.#getLane(name).openRuns.set(run, toStoredRecord(kv, openRunCodec))
        return
      case 'runs':
        this.#getLane(name).markers.set(run, toStoredRecord(kv, markerCodec))
    }
  }

  #delete({ kind, name, run }: KeyParts): void {
    if (kind === 'jobs') this.jobs.delete(name)
    else if (kind === 'members') {
      if (this.members.delete(name)) this.membersVersion++
    } else if (kind === 'paused') this.pauses.delete(name)
    else {
      const lane = this.lanes.get(name)
      if (lane === undefined) return
      if (kind === 'states') lane.state = undefined
      else if (kind === 'open') lane.openRuns.delete(run)
      else lane.markers.delete(run)
      const isEmpty = lane.state === undefined && lane.openRuns.size + lane.markers.size === 0
      if (isEmpty) this.lanes.delete(name)
    }
  }

  #getLane(name: string): LaneRecords {
    let lane = this.lanes.get(name)
    if (lane === undefined) {
      lane = { id: parseLaneName(name), state: undefined, openRuns: new Map(), markers: new Map() }
      this.lanes.set(name, lane)
    }
    return lane
  }
}

/** Returns a node's tags, handlers and start time as text, for comparison. */
function serializeCapabilities({ value }: StoredRecord<MemberRecord>): string {
  return JSON.stringify([value.tags, value.handlers, value.sinceMs])
}
