/**
 * The clock and scheduler of one simulated process.
 *
 *     local time = base + (true time - true base) * rate      the base moves when the rate changes
 *     now()      = local time, or slightly more after a stutter; never decreases
 *     wall()     = local time + offset, which can be stepped
 *
 * Timers are due in local time: late on a slow clock, early on a fast one, never on a frozen one.
 * While a process is paused (SIGSTOP), its clock continues; timers and everything that arrives
 * through {@link SimClock.run} wait, and run in order when it resumes. Once the process has ended,
 * nothing runs.
 *
 * A stutter simulates work that takes time: some calls to now() return a later time even though
 * true time has not advanced. True time catches up, so the clock does not drift.
 */

import type { Clock, Timer } from '../../client/host/clock.js'
import type { ProcessScheduler } from '../../testing/member-clock.js'
import type { VirtualClock } from '../support/clock/virtual-clock.js'
import type { SeededRandom } from '../support/random.js'

/** Frequency and size of stutters. */
export interface Stutter {
  /** Probability of a stutter in each call to `now()`. */
  readonly chance: number
  /** Maximum time by which a stutter puts the clock ahead, in milliseconds. */
  readonly aheadMsMax: number
}

/** Dependencies of a {@link SimClock}. */
export interface SimClockOptions {
  /** Clock of the simulation, which shows true time. */
  readonly trueClock: VirtualClock
  readonly random: SeededRandom
  /** Called with each uncaught error in the process. */
  readonly onCrash: (error: unknown) => void
}

/** A timer that belongs to one process. */
class LocalTimer implements Timer {
  trueTimer: Timer | undefined

  constructor(
    readonly dueMs: number,
    readonly run: () => void,
    readonly timers: Set<LocalTimer>,
  ) {}

  cancel(): void {
    this.trueTimer?.cancel()
    this.trueTimer = undefined
    this.timers.delete(this)
  }
}

/** The clock of a process, which also runs its callbacks. */
export class SimClock implements Clock, ProcessScheduler {
  /** Set for client processes. */
  loop: Clock['loop']
  readonly #options: SimClockOptions
  /** Pending timers, in order of creation. Empty once the process has ended. */
  readonly #timers = new Set<LocalTimer>()
  #baseMs: number
  #trueBaseMs: number
  #rate = 1
  #frozen = false
  #wallOffsetMs: number
  /** Last result of `now()`. */
  #lastNowMs: number
  #stutter: Stutter | undefined
  /** Callbacks that wait while the process is paused. */
  #waiting: (() => void)[] | undefined
  #hasEnded = false

  constructor(options: SimClockOptions) {
    const { trueClock } = options
    this.#options = options
    this.#baseMs = trueClock.now()
    this.#trueBaseMs = this.#baseMs
    this.#lastNowMs = this.#baseMs
    this.#wallOffsetMs = trueClock.wall() - this.#baseMs
  }

  /** Creates the clock of the machine's next process, with the same rate and offset. */
  successor(options: SimClockOptions): SimClock {
    const next = new SimClock(options)
    next.#baseMs = this.#local()
    next.#lastNowMs = this.#lastNowMs
    next.#rate = this.#rate
    next.#frozen = this.#frozen
    next.#wallOffsetMs = this.#wallOffsetMs
    next.#stutter = this.#stutter
    return next
  }

  now(): number {
    const local = this.#local()
    if (local > this.#lastNowMs) this.#lastNowMs = local
    const stutter = this.#stutter
    if (stutter !== undefined && this.#options.random.chance(stutter.chance)) {
      const ahead = local + this.#options.random.next() * stutter.aheadMsMax
      if (ahead > this.#lastNowMs) this.#lastNowMs = ahead
    }
    return this.#lastNowMs
  }

  wall(): number {
    return this.#local() + this.#wallOffsetMs
  }

  after(ms: number, run: () => void): Timer {
    const local = this.#local()
    if (local > this.#lastNowMs) this.#lastNowMs = local
    const timer = new LocalTimer(this.#lastNowMs + Math.max(0, ms), run, this.#timers)
    if (this.#hasEnded) return timer
    this.#timers.add(timer)
    this.#arm(timer)
    return timer
  }

  soon(run: () => void): void {
    if (!this.#hasEnded) this.#options.trueClock.soon(() => this.run(run))
  }

  run(work: () => void): void {
    if (this.#hasEnded) return
    if (this.#waiting !== undefined) {
      this.#waiting.push(work)
      return
    }
    try {
      work()
    } catch (error) {
      this.#options.onCrash(error)
    }
  }

  /** Local milliseconds per true millisecond, greater than 0. Default 1. */
  get rate(): number {
    return this.#rate
  }

  set rate(rate: number) {
    if (!(rate > 0)) throw new RangeError(`The rate of a clock must be greater than 0, not ${rate}`)
    this.#rebase()
    this.#rate = rate
    this.#armAll()
  }

  /** Whether local time is frozen while the process runs. */
  get isFrozen(): boolean {
    return this.#frozen
  }

  freeze(): void {
    this.#rebase()
    this.#frozen = true
    this.#armAll()
  }

  thaw(): void {
    this.#rebase()
    this.#frozen = false
    this.#armAll()
  }

  /** Steps the wall clock forward or back. */
  stepWall(ms: number): void {
    this.#wallOffsetMs += ms
  }

  /** See {@link Stutter}. Default: none. */
  get stutter(): Stutter | undefined {
    return this.#stutter
  }

  set stutter(stutter: Stutter | undefined) {
    this.#stutter = stutter
  }

  get isPaused(): boolean {
    return this.#waiting !== undefined
  }

  /** Pauses the process. */
  pause(): void {
    if (!this.#hasEnded) this.#waiting ??= []
  }

  /** Resumes the process. Waiting callbacks run in order, each in its own turn. */
  resume(): void {
    const due = this.#waiting
    this.#waiting = undefined
    for (const work of due ?? []) this.soon(work)
  }

  /** Whether the process has ended. */
  get hasEnded(): boolean {
    return this.#hasEnded
  }

  /** Ends the process: cancels its timers and drops waiting callbacks. */
  end(): void {
    this.#hasEnded = true
    this.#waiting = undefined
    for (const timer of this.#timers) timer.trueTimer?.cancel()
    this.#timers.clear()
  }

  #local(): number {
    if (this.#frozen) return this.#baseMs
    return this.#baseMs + (this.#options.trueClock.now() - this.#trueBaseMs) * this.#rate
  }

  #rebase(): void {
    this.#baseMs = this.#local()
    this.#trueBaseMs = this.#options.trueClock.now()
  }

  #arm(timer: LocalTimer): void {
    if (this.#frozen && timer.dueMs > this.#local()) return
    const trueMs = (timer.dueMs - this.#local()) / this.#rate
    timer.trueTimer = this.#options.trueClock.after(trueMs, () => this.#fire(timer))
  }

  #armAll(): void {
    for (const timer of this.#timers) {
      timer.trueTimer?.cancel()
      timer.trueTimer = undefined
      this.#arm(timer)
    }
  }

  #fire(timer: LocalTimer): void {
    timer.trueTimer = undefined
    // Rounding must not make a timer run early.
    if (timer.dueMs > this.#lastNowMs) this.#lastNowMs = timer.dueMs
    this.run(() => {
      // While the process was paused, the timer may have been cancelled, or it may already have run
      // because a change in the rate scheduled it a second time.
      if (this.#timers.delete(timer)) timer.run()
    })
  }
}
