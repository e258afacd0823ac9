/** A set of keys, stored as sorted intervals that neither overlap nor touch. */

import type { Interval } from '../../mvcc/interval.js'

/** An immutable union of intervals. */
export class IntervalSet {
  readonly intervals: readonly Interval[]

  constructor(intervals: readonly Interval[]) {
    this.intervals = mergeIntervals(intervals)
  }

  /**
   * Whether the set contains all keys in the interval. For an interval without keys (`from >= to`),
   * whether it contains both ends, as in etcd.
   */
  covers({ from, to }: Interval): boolean {
    const found = findLastStartingBy(this.intervals, from)
    if (found === undefined) return false
    if (to !== undefined && found.from >= to) return false
    if (found.to === undefined) return true
    return to !== undefined && found.to >= to && found.to > from
  }
}

/** Returns the last of the sorted intervals that starts at or before a key. */
export function findLastStartingBy<T extends Interval>(
  sorted: readonly T[],
  key: string,
): T | undefined {
  let low = 0
  let high = sorted.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (sorted[middle]!.from <= key) low = middle + 1
    else high = middle
  }
  return sorted[low - 1]
}

function mergeIntervals(intervals: readonly Interval[]): readonly Interval[] {
  const sorted = [...intervals].sort((a, b) => (a.from < b.from ? -1 : a.from > b.from ? 1 : 0))
  const merged: Interval[] = []
  for (const next of sorted) {
    const last = merged.at(-1)
    if (last === undefined || (last.to !== undefined && last.to < next.from)) merged.push(next)
    else if (last.to !== undefined && (next.to === undefined || next.to > last.to))
      merged[merged.length - 1] = { from: last.from, to: next.to }
  }
  return merged
}
