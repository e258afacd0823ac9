/** The time that a test has skipped, and the clocks for delays that include it. */

import type { Clock, Timer } from '../client/host/clock.js'

/** Shared by all replicas of one test. */
export class SkippedTime {
  #totalMs = 0
  /** For each pending timer, a function that sets it again for the rest of its time. */
  readonly #timers = new Set<() => void>()

  /** Sum of all skips, in milliseconds. */
  get totalMs(): number {
    return this.#totalMs
  }

  /** Skips `ms` milliseconds. Timers that come due fire in the next turn of the event loop. */
  add(ms: number): void {
    this.#totalMs += ms
    for (const reset of this.#timers) reset()
  }

  /** Returns the clock for the delays of a process. Its timers pause and end with those of `own`. */
  createClock(own: Clock): Clock {
    return {
      now: () => own.now() + this.#totalMs,
      wall: () => own.wall(),
      soon: (run) => own.soon(run),
      after: (ms, run) => this.#setTimer(own, ms, run),
    }
  }

  #setTimer(own: Clock, ms: number, run: () => void): Timer {
    const dueMs = own.now() + this.#totalMs + ms
    const fire = () => {
      if (this.#timers.delete(reset)) run()
    }
    let timer = own.after(ms, fire)
    const reset = () => {
      timer.cancel()
      const leftMs = dueMs - own.now() - this.#totalMs
      if (leftMs > 0) timer = own.after(leftMs, fire)
      else own.soon(fire)
    }
    this.#timers.add(reset)
    return {
      cancel: () => {
        this.#timers.delete(reset)
        timer.cancel()
      },
    }
  }
}
