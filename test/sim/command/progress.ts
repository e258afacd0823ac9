/**
 * Shows the progress of a batch: on a single updated line on a terminal, line by line elsewhere.
 */

import { formatCount } from './report.js'

/** The output stream. */
export interface ProgressStream {
  readonly isTTY?: boolean
  write(text: string): unknown
}

/** State of a batch. */
export interface BatchProgress {
  readonly done: number
  readonly of: number
  readonly failed: number
  readonly faults: number
  /** Time after which no run starts, on the same clock as `now`. Undefined if there is no limit. */
  readonly deadlineMs: number | undefined
}

const TERMINAL_EVERY_MS = 200
const PLAIN_EVERY_MS = 30_000
const CLEAR_LINE = '\r\x1b[2K'

/** Shows the progress of a batch. */
export class Progress {
  readonly #stream: ProgressStream
  readonly #now: () => number
  readonly #startMs: number
  #shownMs: number
  #isOnLine = false

  constructor(stream: ProgressStream, now: () => number = () => performance.now()) {
    this.#stream = stream
    this.#now = now
    this.#startMs = now()
    this.#shownMs = this.#startMs
  }

  /** Shows the progress, unless it was shown only a moment ago. */
  show(state: BatchProgress): void {
    const nowMs = this.#now()
    const everyMs = this.#stream.isTTY === true ? TERMINAL_EVERY_MS : PLAIN_EVERY_MS
    if (nowMs - this.#shownMs < everyMs) return
    this.#shownMs = nowMs
    const line = formatProgress(state, nowMs - this.#startMs, nowMs)
    if (this.#stream.isTTY !== true) this.#stream.write(`${line}\n`)
    else this.#stream.write(CLEAR_LINE + line)
    this.#isOnLine = this.#stream.isTTY === true
  }

  /** Clears the line before other output. */
  clear(): void {
    if (this.#isOnLine) this.#stream.write(CLEAR_LINE)
    this.#isOnLine = false
  }
}

function formatProgress(state: BatchProgress, sinceMs: number, nowMs: number): string {
  const { done, of, failed, faults, deadlineMs } = state
  const perMs = done / Math.max(1, sinceMs)
  const leftMs = Math.min((of - done) / perMs, (deadlineMs ?? Number.POSITIVE_INFINITY) - nowMs)
  const parts = [
    `${formatCount(done)} of ${formatCount(of)} seeds`,
    `${(perMs * 60_000).toFixed(0)} a minute`,
    `${formatCount(failed)} failed`,
    `${formatCount(faults)} faults`,
  ]
  if (Number.isFinite(leftMs)) parts.push(`${formatDuration(Math.max(0, leftMs))} left`)
  return parts.join(', ')
}

/** Formats a duration as `1 h 2 min`, `3 min 4 s` or `5 s`. */
export function formatDuration(ms: number): string {
  const seconds = Math.round(ms / 1000)
  const minutes = Math.floor(seconds / 60)
  if (minutes >= 60) return `${Math.floor(minutes / 60)} h ${minutes % 60} min`
  return minutes > 0 ? `${minutes} min ${seconds % 60} s` : `${seconds} s`
}
