/**
 * The part of a lane's state that a node keeps in memory. A job has one lane, or several if each
 * tick runs on several nodes.
 */

import type { LaneId } from '../store/keys.js'

const FOREVER = Number.POSITIVE_INFINITY

/** Local state of one lane. */
export class LocalLaneState {
  readonly id: LaneId
  /** Number of steps and run results being written. No decision is made until they are. */
  pendingWrites = 0
  /**
   * The next decision needs records of at least this revision, which include this node's own
   * writes.
   */
  requiredRevision = 0
  /** Whether a record of the lane may have changed. */
  isDirty = true
  /** When to decide again, on the wall clock and on the monotonic clock. */
  wakeAtWallMs = FOREVER
  wakeAtMs = FOREVER
  /** Whether it has been reported that the last handled tick is in the future. */
  isAheadReported = false
  /**
   * When the current step became possible, on the monotonic clock, and the revision of the lane's
   * counter on which the step is based.
   */
  #openStep: { readonly modRevision: number; readonly sinceMs: number } | undefined

  constructor(id: LaneId) {
    this.id = id
  }

  /** Schedules the next decision, in case nothing changes before then. */
  sleepUntil(wallMs: number, nowMs: number): void {
    this.isDirty = false
    this.wakeAtWallMs = wallMs
    this.wakeAtMs = nowMs
  }

  isDue(wallMs: number, nowMs: number): boolean {
    return this.isDirty || wallMs >= this.wakeAtWallMs || nowMs >= this.wakeAtMs
  }

  /**
   * Records that a step is possible. Returns the time at which it became possible, on the monotonic
   * clock.
   */
  trackOpenStep(modRevision: number, nowMs: number): number {
    if (this.#openStep?.modRevision !== modRevision)
      this.#openStep = { modRevision, sinceMs: nowMs }
    return this.#openStep.sinceMs
  }

  /** Records that no step is possible. */
  clearOpenStep(): void {
    this.#openStep = undefined
  }
}
