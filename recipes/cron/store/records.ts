/** Records that are stored for a group, as JSON. Times are milliseconds since 1970. */

import { json, type ValueCodec } from '../../../client/index.js'
import type { Failure } from '../../core/failure-record.js'
import { hideOldSecrets } from '../../core/stored-secrets.js'
import type { DroppedSeries } from './dropped-ticks.js'
import type { NodeTags, OverlapOption } from './job.js'
import type { LaneId } from './keys.js'

/** A record with the revisions that transactions compare. */
export interface StoredRecord<T> {
  readonly value: T
  readonly key: string
  readonly createRevision: number
  readonly modRevision: number
  readonly lease: bigint
}

/** A reading of a node's wall clock, stored in the node's record. */
export interface ClockReading {
  /** In milliseconds since 1970. */
  readonly atMs: number
  /** Latest store revision that the node had seen before the reading. */
  readonly seen: number
  /** Whether the node requests readings from others. */
  readonly asks?: true
}

/** A running node. */
export interface MemberRecord {
  readonly node: string
  readonly tags: NodeTags
  /** Names of its handlers. */
  readonly handlers: readonly string[]
  /** Digests of the jobs that it declares. Absent if there are none. */
  readonly declared?: readonly string[] | undefined
  /** When it joined. */
  readonly sinceMs: number
  /** Its wall clock at the time of writing. Absent while it stands by. */
  readonly clock?: ClockReading
}

/** Jobs that a node has declared since it wrote its {@link MemberRecord}. */
export interface AdditionRecord {
  /** Name of the node. */
  readonly addsTo: string
  /** Names of the new handlers. */
  readonly added: readonly string[]
  /** Digests of the new jobs. */
  readonly declared: readonly string[]
  readonly handlers: readonly []
  readonly tags: NodeTags
}

/** Counter of a lane. A job has one lane, or several if each tick runs on several nodes. */
export interface LaneState {
  /** Latest tick that was claimed, skipped or missed. Earlier ticks do not run. */
  readonly lastMs: number
  /** Number of ticks that have run or were buffered. */
  readonly ticks: number
  /** Number of ticks skipped because a run was active. */
  readonly skipped: number
  /** Number of ticks that no node ran in time; at most 1000 are counted at once. */
  readonly missed: number
  /** Nonce of the last writer, which identifies its write if the response was lost. */
  readonly by: string
}

/** A counter as it is stored. */
export interface StoredLaneState extends LaneState {
  /** The latest ticks that did not run, until a run starts. */
  readonly dropped?: DroppedSeries | undefined
  /** Whether a run has started although `ticks` was 0. */
  readonly hasStarted?: boolean
  /** Latest scheduled time of a trigger or backfill that has started. Stored since 0.8. */
  readonly requestedMs?: number
}

/** Why a run exists. */
export type RunCause = 'tick' | 'trigger' | 'backfill' | 'chain'

/** A waiting or active run. */
export interface OpenRunRecord extends LaneId {
  readonly run: string
  readonly scheduledMs: number
  readonly cause: RunCause
  readonly overlap: OverlapOption
  readonly phase: 'waiting' | 'running'
  /** Earliest start. */
  readonly dueMs: number
  /** Number of the attempt, from 1; for a waiting run, that of the next attempt. */
  readonly attempt: number
  /** Number of attempts whose node was lost. */
  readonly losses: number
  /**
   * When the schedule of a tick was put. If the job has another schedule before the handler is
   * first called, the tick runs only if that has it too.
   */
  readonly scheduleSetMs?: number | undefined
  /** Set if a job runs on n nodes, and the lane had one when the run was requested. */
  readonly hadNode?: true
  /** Passed to the handler instead of the job's data. */
  readonly data?: unknown
  /** Node that runs it. */
  readonly node?: string
  readonly startedMs?: number
  /** Error of the previous attempt. */
  readonly error?: string
  /** The rest of the attempt with that error. Not every stored run has it. */
  readonly failure?: Failure | undefined
  readonly log?: string | undefined
  readonly ended?: Pick<RunRecord, 'node' | 'startedMs' | 'endedMs' | 'fencingToken'>
  /** Set by `Cron.cancel`. The handler's signal aborts, and no further attempt starts. */
  readonly isCancelled?: true
}

/** Marker of an active run. */
export interface MarkerRecord {
  readonly node: string
  readonly startedMs: number
  /**
   * Nonce of the transaction that created the marker, which identifies it if the response was lost.
   */
  readonly by: string
  /** Last value that the handler passed to `progress`. */
  readonly progress?: unknown
}

/** Whether a job or the whole group is paused, and why. */
export interface PauseRecord {
  readonly paused: boolean
  readonly note: string
  /** Who paused or resumed it. */
  readonly by: string
  /** When it was paused or resumed. */
  readonly atMs: number
}

/** A pause that has ended. It covers the ticks after its start and up to its end. */
export type PausePeriod = readonly [fromMs: number, toMs: number]

/** A pause record as stored. */
export interface StoredPause extends PauseRecord {
  /**
   * The pauses that have ended, oldest first. Without this field, the pause
   * counts as having begun in 1970.
   */
  readonly periods?: readonly PausePeriod[]
  /** The periods from this time on only delay the tick of `@at`. Up to 0.7, they dropped it. */
  readonly delaysFromMs?: number | undefined
  /** Set if `pauseOnFailure` began the pause. */
  readonly isAfterFailure?: true
}

/**
 * How a run ended.
 *
 * - `success`, `failure`: the handler returned, or threw in the last attempt.
 * - `timeout`: the run exceeded `handlerTimeoutMs`.
 * - `cancelled`: `Cron.cancel` was called, or a later run replaced it.
 * - `terminated`: a later run replaced it immediately.
 * - `aborted`: its node was stopped, and the run ended after its signal aborted.
 * - `lost`: its node lost its lease. How far the run got is unknown.
 */
export type RunOutcome =
  'success' | 'failure' | 'timeout' | 'cancelled' | 'terminated' | 'aborted' | 'lost'

/** A finished run. */
export interface RunRecord extends LaneId {
  readonly run: string
  readonly scheduledMs: number
  readonly startedMs: number
  readonly endedMs: number
  readonly node: string
  readonly cause: RunCause
  readonly attempt: number
  /** Fencing token of the last attempt. */
  readonly fencingToken: number
  readonly outcome: RunOutcome
  /** What the handler threw, or why it timed out, with its causes. At most 1,000 characters. */
  readonly error?: string
  /** The same as `error`, with the code and the stack. Not every stored run has it. */
  readonly failure?: Failure
  /** The first and the last 4096 characters that the handler logged. */
  readonly log?: string
  readonly progress?: unknown
  /** The data of its trigger or backfill. Only a run that has not succeeded keeps it. */
  readonly data?: unknown
  /** Set instead of `data` if such a run had the job's data. */
  readonly hasJobData?: true
  /** @internal Identifies the data of a backfill that has succeeded. Stored since 0.8. */
  readonly dataDigest?: string
}

/** Whether a user has asked for the run, and could give it data of its own. */
export function isRequested({ cause }: { readonly cause: RunCause }): boolean {
  return cause === 'trigger' || cause === 'backfill'
}

/** Returns what the record of a run that has not succeeded says about its data. */
export function noteData(open: OpenRunRecord): Pick<RunRecord, 'data' | 'hasJobData'> {
  if (open.data !== undefined) return { data: open.data }
  return isRequested(open) ? { hasJobData: true } : {}
}

export const memberCodec = json<MemberRecord | AdditionRecord>()
export const stateCodec = json<StoredLaneState>()
export const markerCodec = json<MarkerRecord>()
export const pauseCodec = jsonWithFailure<StoredPause>()
export const runCodec = jsonWithFailure<RunRecord>()

function jsonWithFailure<T>(): ValueCodec<T> {
  const codec = json<T>()
  return { ...codec, decode: (value) => hideOldSecrets(codec.decode(value)) }
}
