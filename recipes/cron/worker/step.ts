/**
 * The steps that a node can take in a lane, each in one transaction. A job has one lane, or several
 * if each tick runs on several nodes.
 */

import type { DroppedTicks } from '../store/dropped-ticks.js'
import type { LaneId } from '../store/keys.js'
import type { IndexedJob } from '../store/live-index.js'
import type {
  MarkerRecord,
  OpenRunRecord,
  RunOutcome,
  StoredLaneState,
  StoredPause,
  StoredRecord,
} from '../store/records.js'

/** Records of a lane at one revision. */
export interface LaneView {
  readonly id: LaneId
  readonly job: IndexedJob
  readonly state: StoredRecord<StoredLaneState> | undefined
  readonly openRuns: readonly StoredRecord<OpenRunRecord>[]
  /** Keyed by the run's name. */
  readonly markers: ReadonlyMap<string, StoredRecord<MarkerRecord>>
  readonly pauses: readonly (StoredRecord<StoredPause> | undefined)[]
  /** Ticks up to this time are not due while the lane has no counter. */
  readonly floorMs: number
  /** Whether the lane has no node of its own, and so gets no ticks. */
  readonly isAbandoned: boolean
  /** Whether other nodes finish the runs of an abandoned lane. */
  readonly isShared?: boolean
  /** Whether the job is to run at once if it has never run. */
  readonly wantsFirstRun?: boolean
}

/** A run that a step ends. */
export interface EndedRun {
  readonly open: StoredRecord<OpenRunRecord>
  /** Undefined if the run never started. The step then has it among its `drops`. */
  readonly outcome?: RunOutcome
}

/**
 * A step in a lane.
 *
 * - `start`: starts the run `open`.
 * - `buffer`: stores the tick `open` as a waiting run, because another run is active or the node is
 *   full.
 * - `requeue`: stores the run `open` as a waiting run again, because its node was lost.
 * - `skip`, `miss`: marks ticks as handled without running them.
 * - `end`: ends runs that no node can continue.
 * - `forget`: deletes the counter of a lane that is no longer used.
 */
export interface Step {
  readonly kind: 'start' | 'buffer' | 'requeue' | 'skip' | 'miss' | 'end' | 'forget'
  /** Counter after the step, without the nonce. */
  readonly state: Omit<StoredLaneState, 'by'>
  readonly open?: OpenRunRecord
  /** Further ticks to store as waiting runs. */
  readonly buffered?: readonly OpenRunRecord[]
  /** The record that `open` replaces. */
  readonly replaces?: StoredRecord<OpenRunRecord>
  readonly ends: readonly EndedRun[]
  /** Number of ticks that the step records as missed. */
  readonly missed: number
  /** The ticks and waiting runs that will never start, oldest first. */
  readonly drops: readonly DroppedTicks[]
}

/** A step, or when to decide again if nothing changes: milliseconds since 1970, or `Infinity`. */
export type Decision = Step | number
