/**
 * Measures the delays of the event loop. Unlike Node's `monitorEventLoopDelay`, it takes fewer
 * samples in an idle process, where they would cost as much CPU time as the heartbeats.
 */

import { createHistogram, performance } from 'node:perf_hooks'

const BUSY_INTERVAL_MS = 10
const IDLE_INTERVAL_MS = 100
/** Share of a window in which the event loop is active, from which the process is busy. */
const BUSY_UTILIZATION = 0.1
const WINDOW_MS = 1_000

const BUCKET_MS = 10_000
/** With the current one, a delay is reported for 60 to 70 s. */
const BUCKET_COUNT = 7

/** Samples the event loop until the process ends. Does not keep the process alive. */
export class EventLoopLag {
  /** The times between the runs of a 10 ms timer, in nanoseconds, as in Node's histogram. */
  readonly histogram = createHistogram()
  /** The longest delay in each bucket, newest first. */
  readonly #maxima = [0]
  #previous = readTimes()
  #windowStart = this.#previous
  #bucketEndMs = this.#previous.nowMs + BUCKET_MS
  #intervalMs = IDLE_INTERVAL_MS
  #timer = this.#startTimer()

  /** The longest delay in the last minute, in milliseconds. */
  get maxMs(): number {
    return Math.max(...this.#maxima)
  }

  #startTimer(): NodeJS.Timeout {
    return setInterval(() => this.#sample(), this.#intervalMs).unref()
  }

  #sample(): void {
    const times = readTimes()
    const lateMs = Math.max(0, times.nowMs - this.#previous.nowMs - this.#intervalMs)
    const activeMs = times.activeMs - this.#previous.activeMs
    this.#previous = times
    // A long block has begun before the timer was due. The active time includes that part.
    this.#record(lateMs > IDLE_INTERVAL_MS ? Math.max(lateMs, activeMs) : lateMs, times.nowMs)
    this.#adaptInterval(times)
  }

  #record(delayMs: number, nowMs: number): void {
    if (nowMs >= this.#bucketEndMs) {
      this.#bucketEndMs = nowMs + BUCKET_MS
      if (this.#maxima.unshift(0) > BUCKET_COUNT) this.#maxima.pop()
    }
    this.#maxima[0] = Math.max(this.#maxima[0]!, delayMs)
    this.histogram.record(Math.round((BUSY_INTERVAL_MS + delayMs) * 1e6))
    // Skipped samples count as punctual, so that a rare delay does not raise the percentiles.
    for (let ms = BUSY_INTERVAL_MS; ms < this.#intervalMs; ms += BUSY_INTERVAL_MS)
      this.histogram.record(BUSY_INTERVAL_MS * 1e6)
  }

  #adaptInterval(times: Times): void {
    const windowMs = times.nowMs - this.#windowStart.nowMs
    if (windowMs < WINDOW_MS) return
    const activeMs = times.activeMs - this.#windowStart.activeMs
    // Deno reports no active time.
    const isBusy = times.activeMs === 0 || activeMs >= BUSY_UTILIZATION * windowMs
    this.#windowStart = times
    this.#intervalMs = isBusy ? BUSY_INTERVAL_MS : IDLE_INTERVAL_MS
    clearInterval(this.#timer)
    this.#timer = this.#startTimer()
  }
}

interface Times {
  readonly nowMs: number
  /** Total time in which the event loop has not waited for events. */
  readonly activeMs: number
}

function readTimes(): Times {
  return { nowMs: performance.now(), activeMs: performance.eventLoopUtilization().active }
}
