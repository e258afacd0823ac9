/** Measures durations for metrics and warnings. */

import type { Log } from '../../client/host/log.js'
import { DURATION_BOUNDS, doublingBounds, Histogram } from '../metrics/histogram.js'
import { RepeatedWarning } from './log/repeated-warning.js'

/** A durable write that takes longer causes a warning, as in etcd. */
const SLOW_DISK_MS = 1000

/** Measures one kind of durable write, and warns about slow ones. */
export class DiskMeter {
  /** Durations in seconds. */
  readonly durations = new Histogram(DURATION_BOUNDS)
  /** Sum of the sizes passed to {@link measure}. */
  bytes = 0
  readonly #now: () => number
  readonly #warning: RepeatedWarning

  constructor(now: () => number, warning: RepeatedWarning) {
    this.#now = now
    this.#warning = warning
  }

  /** Measures the time until a write that has just started is durable. Ignores failed writes. */
  measure(write: Promise<unknown>, bytes = 0): void {
    this.bytes += bytes
    const startedAtMs = this.#now()
    write.then(
      () => this.#record(this.#now() - startedAtMs),
      () => {},
    )
  }

  #record(tookMs: number): void {
    this.durations.observe(tookMs / 1000)
    if (tookMs > SLOW_DISK_MS)
      this.#warning.report({ tookMs: Math.round(tookMs), expectedMs: SLOW_DISK_MS })
  }
}

/** Measures compactions, which run one at a time. */
export class CompactionMeter {
  /** Durations of whole compactions in milliseconds. */
  readonly durations = new Histogram(doublingBounds(100, 14))
  /** Durations of slices in milliseconds. */
  readonly pauses = new Histogram(doublingBounds(1, 13))
  removedVersions = 0
  /** Unix time in seconds at which the last compaction finished; 0 before the first. */
  finishedAtSeconds = 0
  readonly #now: () => number
  #startedAtMs = 0
  #sliceStartedAtMs = 0

  constructor(now: () => number) {
    this.#now = now
  }

  onStart(): void {
    this.#startedAtMs = this.#now()
  }

  onSliceStart(): void {
    this.#sliceStartedAtMs = this.#now()
  }

  onSliceEnd(removedVersions: number, isLast: boolean): void {
    const nowMs = this.#now()
    this.removedVersions += removedVersions
    this.pauses.observe(nowMs - this.#sliceStartedAtMs)
    if (!isLast) return
    this.durations.observe(nowMs - this.#startedAtMs)
    this.finishedAtSeconds = Math.floor(Date.now() / 1000)
  }
}

/** The time measurements of one member. They never affect what the member does. */
export interface Meters {
  /** Monotonic milliseconds. Not the member's clock: reading a simulated clock may advance it. */
  readonly now: () => number
  /** Writes to the write-ahead log. */
  readonly walSync: DiskMeter
  /** Commits of the database. */
  readonly backendCommit: DiskMeter
  readonly compaction: CompactionMeter
}

/** Creates the meters of a member. @param now returns monotonic milliseconds. */
export function createMeters(now: () => number, log: Log): Meters {
  return {
    now,
    walSync: new DiskMeter(now, new RepeatedWarning(log, 'slow fdatasync')),
    backendCommit: new DiskMeter(now, new RepeatedWarning(log, 'slow database commit')),
    compaction: new CompactionMeter(now),
  }
}
