/** The clock of one process in a test cluster. Its timers pause and end with the process. */

import type { Clock, Timer } from '../client/host/clock.js'

/** Runs work in a process that may be paused or have ended. */
export interface ProcessScheduler {
  /** Whether the process is paused, as after SIGSTOP. */
  readonly isPaused: boolean
  /**
   * Runs `work` immediately, or when a paused process resumes. Does nothing if the process has
   * ended.
   */
  run(work: () => void): void
}

/**
 * Implements {@link Clock} on a clock that all processes share.
 *
 * Timers that expire while the process is paused fire in order when it resumes.
 */
export class MemberClock implements Clock, ProcessScheduler {
  /** @internal */
  loop: Clock['loop']
  /** @internal */
  delays: Clock['delays']
  readonly #clock: Clock
  /** Pending timers on the shared clock. Empty after {@link end}. */
  readonly #timers = new Set<Timer>()
  #isEnded = false
  #wallOffsetMs = 0
  /** Work to run when the process resumes. Undefined while it is running. */
  #pausedWork: (() => void)[] | undefined

  constructor(clock: Clock) {
    this.#clock = clock
    this.loop = clock.loop
  }

  get isPaused(): boolean {
    return this.#pausedWork !== undefined
  }

  now(): number {
    return this.#clock.now()
  }

  wall(): number {
    return this.#clock.wall() + this.#wallOffsetMs
  }

  /** Steps the wall clock of this process, as NTP may do. */
  stepWall(ms: number): void {
    this.#wallOffsetMs += ms
  }

  after(ms: number, run: () => void): Timer {
    if (this.#isEnded) return { cancel: () => {} }
    let cancelled = false
    const timer = this.#clock.after(ms, () => {
      this.#timers.delete(timer)
      this.run(() => {
        // If the process was paused, other work may have cancelled the timer after it expired.
        if (!cancelled) run()
      })
    })
    this.#timers.add(timer)
    return {
      cancel: () => {
        cancelled = true
        timer.cancel()
        this.#timers.delete(timer)
      },
    }
  }

  soon(run: () => void): void {
    if (!this.#isEnded) this.#clock.soon(() => this.run(run))
  }

  run(work: () => void): void {
    if (this.#isEnded) return
    if (this.#pausedWork !== undefined) this.#pausedWork.push(work)
    else work()
  }

  /** Ends the process: drops its pending work and cancels its timers. */
  end(): void {
    this.#isEnded = true
    this.#pausedWork = undefined
    for (const timer of this.#timers) timer.cancel()
    this.#timers.clear()
  }

  /** Pauses the process, as SIGSTOP does. */
  pause(): void {
    if (!this.#isEnded) this.#pausedWork ??= []
  }

  /** Resumes the process, and runs the missed work in order. */
  resume(): void {
    const missedWork = this.#pausedWork ?? []
    this.#pausedWork = undefined
    for (const work of missedWork) this.run(work)
  }
}
