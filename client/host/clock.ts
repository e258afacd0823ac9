/**
 * The interface through which the code reads the time and sets timers, so that tests can use
 * virtual time.
 */

import type { EventLoop } from './event-loop.js'

/** Pending timer. */
export interface Timer {
  /** Cancels the timer. Has no effect after it has fired. */
  cancel(): void
  /** @internal Lets the process exit before the timer fires. */
  release?(): void
}

/** Clock of a process. Tests use virtual time. */
export interface Clock {
  /** Monotonic milliseconds since an arbitrary start. */
  now(): number
  /**
   * Milliseconds since 1970. May jump: use it only for certificates, cron, log lines and id seeds.
   */
  wall(): number
  /**
   * Calls `run` once, after at least `ms` milliseconds. A pending timer keeps the process alive.
   */
  after(ms: number, run: () => void): Timer
  /**
   * Calls `run` at the end of this turn of the event loop, after pending I/O. Used to send all
   * requests made in one turn as a single batch.
   */
  soon(run: () => void): void
  /**
   * Lets the process exit while timers are pending, including those set later. They still fire if
   * the process keeps running. Called when the client that uses the clock is closed.
   */
  release?(): void
  /** @internal The event loop that runs the timers. Undefined if blocks are not detected. */
  readonly loop?: EventLoop | undefined
  /** @internal Set only by `conclave/testing`; see {@link getDelayClock}. */
  readonly delays?: Clock | undefined
}

/**
 * Returns the clock for waits that the application has asked for: delays, backoff and rates. It is
 * `clock` itself, unless a test can skip these waits. Never use it for leases or time limits.
 */
export function getDelayClock(clock: Clock): Clock {
  return clock.delays ?? clock
}

/** Resolves after `ms` milliseconds, or as soon as the signal is aborted. Never rejects. */
export function sleep(clock: Clock, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve()
    const finish = () => {
      timer.cancel()
      signal?.removeEventListener('abort', finish)
      resolve()
    }
    const timer = clock.after(ms, finish)
    signal?.addEventListener('abort', finish, { once: true })
  })
}

/** Resolves after `ms` milliseconds, and lets the process exit before. */
export function sleepInBackground(clock: Clock, ms: number): Promise<void> {
  return new Promise((resolve) => clock.after(ms, resolve).release?.())
}

/** Resolves after pending I/O has been handled. Long work awaits this between its slices. */
export function nextTurn(clock: Clock): Promise<void> {
  return new Promise((resolve) => clock.soon(resolve))
}
