/**
 * A clock that advances only when a test tells it to.
 *
 * `advance` runs all due timers in order, each at its own time, including timers that they start.
 * Callbacks scheduled with `soon` run before the time advances and after each timer. Otherwise,
 * they run in the next turn of the real event loop, so `await backend.commit()` resolves even if
 * the time does not advance. Simulations set `turns: 'manual'`: the real event loop does not run
 * callbacks, and `run` executes promise jobs itself, which is much faster.
 *
 * The same calls always run everything in the same order.
 */

import type { Clock, Timer } from '../../../client/host/clock.js'
import { TimerHeap } from './timer-heap.js'

/** Options for a {@link VirtualClock}. */
export interface VirtualClockOptions {
  /** Initial value of `now()` in milliseconds. Default 0. */
  readonly nowMs?: number
  /** Initial value of `wall()` in milliseconds since 1970. Default 1_700_000_000_000. */
  readonly wallMs?: number
  /**
   * Whether the real event loop runs `soon` callbacks (`auto`, the default), or only `turn`,
   * `advance` and `run` do (`manual`).
   */
  readonly turns?: 'auto' | 'manual'
}

/** Number of timers or turns in one `advance` above which an endless loop is assumed. */
const RUNS_MAX = 10_000_000

/** Number of timers that run in one turn of the real event loop when turns are manual. */
const RUNS_PER_TURN = 10_000

/** A reference to the global function, which is banned during a simulation. */
const nextTurn = setImmediate

/** Runs all pending promise jobs synchronously; undefined if Node does not support that. */
const runJobs = (process as { _tickCallback?: () => void })._tickCallback

/** A {@link Clock} for tests. */
export class VirtualClock implements Clock {
  /** Called before each timer and each turn. If it throws, so does the call that ran the clock. */
  onStep: (() => void) | undefined
  readonly #timers = new TimerHeap()
  #soon: (() => void)[] = []
  #turnArmed = false
  #stopped = false
  #nowMs: number
  #wallOffsetMs: number
  readonly #manualTurns: boolean

  constructor(options: VirtualClockOptions = {}) {
    this.#nowMs = options.nowMs ?? 0
    this.#wallOffsetMs = (options.wallMs ?? 1_700_000_000_000) - this.#nowMs
    this.#manualTurns = options.turns === 'manual'
  }

  now(): number {
    return this.#nowMs
  }

  wall(): number {
    return this.#nowMs + this.#wallOffsetMs
  }

  after(ms: number, run: () => void): Timer {
    if (this.#stopped) return { cancel: () => {} }
    return this.#timers.add(this.#nowMs + Math.max(0, ms), run)
  }

  soon(run: () => void): void {
    if (this.#stopped) return
    this.#soon.push(run)
    if (this.#manualTurns || this.#turnArmed) return
    this.#turnArmed = true
    nextTurn(() => {
      this.#turnArmed = false
      this.turn()
    })
  }

  /** Steps only the wall clock, as an administrator or NTP might do. */
  stepWall(ms: number): void {
    this.#wallOffsetMs += ms
  }

  /** Runs the pending `soon` callbacks. Callbacks that they schedule wait for the next turn. */
  turn(): void {
    this.onStep?.()
    const work = this.#soon
    this.#soon = []
    for (const run of work) {
      if (this.#stopped) return
      run()
    }
  }

  /** Drops all timers and callbacks, and ignores new ones, as if the process had been killed. */
  stop(): void {
    this.#stopped = true
    this.#timers.clear()
    this.#soon = []
  }

  /** Due time of the next timer; undefined if there is none. */
  get nextDueMs(): number | undefined {
    return this.#timers.peek()?.dueMs
  }

  /** Number of pending timers. */
  get timerCount(): number {
    return this.#timers.size
  }

  /** Advances the time and runs everything that is due, in order, but no promise jobs. */
  advance(ms: number): void {
    const endMs = this.#nowMs + ms
    this.#drain()
    for (let runs = 0; this.#step(endMs); runs++) {
      if (runs > RUNS_MAX) throw new Error('The virtual clock runs timers endlessly')
      this.#drain()
    }
    this.#nowMs = endMs
    this.#drain()
  }

  /**
   * Same as {@link advance}, but also runs promise jobs and a turn of the real event loop before
   * and after each timer, so that async code can start new timers.
   */
  async run(ms: number): Promise<void> {
    const endMs = this.#nowMs + ms
    if (this.#manualTurns && runJobs !== undefined) await this.#runInTurns(endMs, runJobs)
    else {
      await this.#settle()
      for (let runs = 0; this.#step(endMs); runs++) {
        if (runs > RUNS_MAX) throw new Error('The virtual clock runs timers endlessly')
        await this.#settle()
      }
      this.#nowMs = endMs
      await this.#settle()
    }
  }

  /**
   * Same as {@link run}, but runs many timers in each turn of the real event loop, with promise
   * jobs in between.
   */
  #runInTurns(endMs: number, jobs: () => void): Promise<void> {
    return new Promise((resolve, reject) => {
      const turn = (): void => {
        try {
          this.#settleNow(jobs)
          for (let runs = 0; this.#step(endMs); runs++) {
            this.#settleNow(jobs)
            if (runs < RUNS_PER_TURN) continue
            nextTurn(turn)
            return
          }
          this.#nowMs = endMs
          this.#settleNow(jobs)
          resolve()
        } catch (error) {
          reject(error)
        }
      }
      nextTurn(turn)
    })
  }

  /** Runs the next timer if it is due by `endMs`. */
  #step(endMs: number): boolean {
    const next = this.#timers.take(endMs)
    if (next === undefined) return false
    this.#nowMs = Math.max(this.#nowMs, next.dueMs)
    this.onStep?.()
    next.run()
    return true
  }

  #drain(): void {
    for (let runs = 0; this.#soon.length > 0; runs++) {
      if (runs > RUNS_MAX) throw new Error('The virtual clock runs turns endlessly')
      this.turn()
    }
  }

  async #settle(): Promise<void> {
    do {
      this.#drain()
      await new Promise<void>((resolve) => nextTurn(resolve))
    } while (this.#soon.length > 0)
  }

  #settleNow(jobs: () => void): void {
    jobs()
    for (let runs = 0; this.#soon.length > 0; runs++) {
      if (runs > RUNS_MAX) throw new Error('The virtual clock runs turns endlessly')
      this.turn()
      jobs()
    }
  }
}
