/** The part of a job's state that a node keeps in memory. */

import type { Session } from '../../core/session/session.js'

/** Local state of a lane in which a step is possible or being written. */
export interface LocalLane {
  /** The next decision needs records of this revision, which include this node's last step. */
  requiredRevision: number
  /**
   * When the current step became possible, on the monotonic clock, and the revision of the record
   * on which it is based.
   */
  openStep?: { readonly modRevision: number; readonly sinceMs: number }
  /**
   * When the step began to wait for other writes of this node, on the wall clock. The decision is
   * repeated as of that time, so that the wait does not make a tick count as missed.
   */
  delayed?: { readonly session: Session; readonly wallMs: number } | undefined
}

/** What the node that prunes a job's history knows about it. */
export interface LocalHistory {
  /** The job's limits when the history was last examined. */
  readonly historyMax: number
  readonly historyAgeMs: number
  /** Upper bound on the runs in the history. */
  runs: number
  /** When to prune it, in milliseconds since 1970. 0 if the last request left runs unexamined. */
  dueMs: number
  /** `DoneJob.revision` of the last attempt to remove the job. */
  doneRevision: number
  isPruning: boolean
}

/** Local state of one job. */
export class LocalJob {
  readonly name: string
  /** When to examine the job again if nothing changes, in milliseconds since 1970. */
  wakeAtMs = Number.POSITIVE_INFINITY
  /** One bit for each list of the `JobQueue` that contains the job. */
  lists = 0
  /** Keyed by the lane's name within the job. Undefined while there are none. */
  lanes: Map<string, LocalLane> | undefined
  history: LocalHistory | undefined
  /** The lane in which this node acts without waiting for others, up to a monotonic time. */
  standIn: { readonly lane: string; readonly untilMs: number } | undefined
  /** Since when no node can run the job, on the monotonic clock; `Infinity` once reported. */
  unservedSinceMs: number | undefined
  /** Whether it has been reported that the last handled tick is in the future. */
  isAheadReported = false

  constructor(name: string) {
    this.name = name
  }

  /** Returns the state of a lane, and creates it if necessary. */
  getLane(name: string): LocalLane {
    this.lanes ??= new Map()
    return this.lanes.getOrInsert(name, { requiredRevision: 0 })
  }

  /** Discards the state of a lane in which no step is possible. */
  forgetLane(name: string): void {
    this.lanes?.delete(name)
    if (this.lanes?.size === 0) this.lanes = undefined
  }
}
