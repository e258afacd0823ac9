/** The simulated clock of the Raft simulation, which jumps from one event to the next. */

import { TimerHeap } from '../support/clock/timer-heap.js'

/** Time units in one tick of a node whose clock is exact. */
export const UNITS_PER_TICK = 100

/** Runs events in order of time. Simultaneous events run in the order in which they were added. */
export class EventQueue {
  /** Current time in units; see {@link UNITS_PER_TICK}. */
  now = 0
  readonly #heap = new TimerHeap()

  /** Schedules `run` after `delay` units. */
  after(delay: number, run: () => void): void {
    this.#heap.add(this.now + Math.max(0, Math.round(delay)), run)
  }

  /**
   * Runs the next event that is due by `until`. If there is none, advances the clock to `until` and
   * returns false.
   */
  step(until: number): boolean {
    const next = this.#heap.take(until)
    if (next === undefined) {
      this.now = until
      return false
    }
    this.now = next.dueMs
    next.run()
    return true
  }
}
