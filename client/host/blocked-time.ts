/** Measures blocks of the event loop, and keeps them out of the time limits for responses. */

import type { Clock, Timer } from './clock.js'
import type { BlockListener, EventLoop } from './event-loop.js'

/** The start of a block may go unnoticed for this long, in milliseconds. */
const UNNOTICED_MS = 150
/** A timer that is this late, in milliseconds, has met a block that was too short to notice. */
const LATE_MS = 20
/** The underlying clock shows larger numbers, and would round a shorter delay to none. */
const DELAY_MS_MIN = 0.001
/** Upper bound on the running time by which a timer is postponed, in milliseconds. */
const POSTPONED_MS_MAX = 5_000

/**
 * Returns for how many milliseconds the event loop has not run since `sinceMs`, including a block
 * that has not ended. Up to 150 ms of each block are missing. 0 if the clock does not detect blocks.
 */
export function measureBlockedMs(clock: Clock, sinceMs: number): number {
  return clock.loop?.measureSinceMs(sinceMs, clock.now()) ?? 0
}

/** Calls the listener after each block, however short. Returns a function that removes it. */
export function onBlocked(clock: Clock, listener: BlockListener): () => void {
  return clock.loop?.onBlocked(listener) ?? (() => {})
}

const runningClocks = new WeakMap<Clock, Clock>()

/**
 * Returns a clock that advances only while the event loop runs. Use it to wait for the cluster,
 * since a blocked process neither sends nor reads. Never use it for the deadline of a lease.
 *
 * A timer that is due in real time first makes up for the blocked time, by at most 5 s.
 */
export function getRunningClock(clock: Clock): Clock {
  if (clock.loop === undefined) return clock
  let running = runningClocks.get(clock)
  if (running === undefined) {
    running = new RunningClock(clock, clock.loop)
    runningClocks.set(clock, running)
  }
  return running
}

class RunningClock implements Clock {
  readonly #clock: Clock
  readonly #loop: EventLoop

  constructor(clock: Clock, loop: EventLoop) {
    this.#clock = clock
    this.#loop = loop
  }

  now(): number {
    const nowMs = this.#clock.now()
    return nowMs - this.#loop.measureTotalMs(nowMs)
  }

  wall(): number {
    return this.#clock.wall()
  }

  soon(run: () => void): void {
    this.#clock.soon(run)
  }

  after(ms: number, run: () => void): Timer {
    const startMs = this.#clock.now()
    const blockedBeforeMs = this.#loop.measureTotalMs(startMs)
    let timer = this.#clock.after(ms > 0 ? Math.max(ms, DELAY_MS_MIN) : ms, () => {
      const nowMs = this.#clock.now()
      const blockedMs = this.#loop.measureTotalMs(nowMs) - blockedBeforeMs
      const lateMs = nowMs - startMs - ms
      if (blockedMs <= 0 && lateMs < LATE_MS) return run()
      const owedMs = Math.max(0, blockedMs - lateMs) + UNNOTICED_MS
      const dueMs = this.now() + Math.min(owedMs, ms, POSTPONED_MS_MAX)
      const wait = () => {
        const leftMs = Math.max(1, dueMs - this.now())
        timer = this.#clock.after(leftMs, () => (this.now() < dueMs ? wait() : run()))
      }
      wait()
    })
    return { cancel: () => timer.cancel() }
  }
}
