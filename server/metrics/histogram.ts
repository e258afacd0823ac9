/** A histogram that is cheap enough for hot paths. */

/** Returns `count` bucket bounds that start at `first` and double. */
export function doublingBounds(first: number, count: number): readonly number[] {
  return Array.from({ length: count }, (_, i) => first * 2 ** i)
}

/** etcd's bounds for the durations of disk writes and requests: 0.001 to 8.192 seconds. */
export const DURATION_BOUNDS = doublingBounds(0.001, 14)

/** etcd's bounds for the durations of reads and applied writes: 0.0001 to 52 seconds. */
export const OPERATION_BOUNDS = doublingBounds(0.0001, 20)

/** Counts values in buckets. */
export class Histogram {
  /** Number of values in each bucket, not cumulative. The last one is above all bounds. */
  readonly counts: number[]
  sum = 0

  /** @param bounds inclusive upper bounds of the buckets, in ascending order. */
  constructor(readonly bounds: readonly number[]) {
    this.counts = Array.from({ length: bounds.length + 1 }, () => 0)
  }

  observe(value: number): void {
    const { bounds } = this
    let i = 0
    while (i < bounds.length && value > bounds[i]!) i++
    this.counts[i]!++
    this.sum += value
  }
}

/** The durations of one kind of operation in seconds, by its outcome. */
export class OutcomeDurations {
  readonly succeeded: Histogram
  readonly failed: Histogram

  constructor(bounds: readonly number[]) {
    this.succeeded = new Histogram(bounds)
    this.failed = new Histogram(bounds)
  }
}
