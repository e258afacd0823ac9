/**
 * Checks that revisions are consistent with real time.
 *
 * An operation that begins after the end of another one must not come before it in the order of
 * revisions. So each operation has a floor, the highest revision known before it began, and a
 * ceiling, the lowest revision created by a write that began after it ended. Both are found by
 * binary search, so checking n operations takes O(n log n) time.
 */

import { describeOperation } from '../describe-value.js'
import type { Violation } from '../operation.js'
import type { Claim } from './claim.js'

/**
 * A position in the common order of starts and ends, with the highest revision claimed before it or
 * the lowest one after it.
 */
interface Milestone {
  readonly at: number
  readonly claim: Claim
}

/** Floors and ceilings of all operations. */
export class RealTime {
  /** Ordered by end, with increasing revisions. */
  readonly #answered: Milestone[] = []
  /** Ordered by start, last first, with decreasing revisions. */
  readonly #made: Milestone[] = []

  constructor(claims: readonly Claim[]) {
    const byEnd = claims.filter(({ response }) => response !== undefined)
    byEnd.sort((a, b) => a.operation.ended - b.operation.ended)
    for (const claim of byEnd) {
      if (claim.revision <= (this.#answered.at(-1)?.claim.revision ?? 0)) continue
      this.#answered.push({ at: claim.operation.ended, claim })
    }
    const byBeginning = claims.filter(({ changes }) => changes)
    byBeginning.sort((a, b) => b.operation.began - a.operation.began)
    for (const claim of byBeginning) {
      if (claim.revision >= (this.#made.at(-1)?.claim.revision ?? Number.POSITIVE_INFINITY))
        continue
      this.#made.push({ at: claim.operation.began, claim })
    }
  }

  /** The claim with the highest revision among operations that ended before this position. */
  findLatestBefore(began: number): Claim | undefined {
    return this.#answered[countPassing(this.#answered, ({ at }) => at < began) - 1]?.claim
  }

  /** The highest revision known before this position, or 1 if there is none. */
  floor(began: number): number {
    return this.findLatestBefore(began)?.revision ?? 1
  }

  /**
   * The lowest revision of all changes that began after this position, or Infinity if there is
   * none.
   */
  ceiling(ended: number): number {
    const later = this.#made[countPassing(this.#made, ({ at }) => at > ended) - 1]
    return later?.claim.revision ?? Number.POSITIVE_INFINITY
  }
}

/**
 * Checks that the revision of a change is higher than all revisions that were known before it
 * began, and that the revision of a linearizable read is not lower than any of them.
 */
export function checkRealTime(claim: Claim, time: RealTime): Violation | undefined {
  const { operation, revision, changes, serializable } = claim
  const earlier = time.findLatestBefore(operation.began)
  if (earlier === undefined || revision > earlier.revision) return undefined
  if (!changes && (revision === earlier.revision || serializable)) return undefined
  const before = `an operation that ended before this one began: ${describeOperation(earlier.operation)}`
  return {
    rule: changes ? 'realTime' : 'stale',
    message: `${describeOperation(operation)}: revision ${revision} is not after ${earlier.revision}, the revision of ${before}`,
  }
}

/** Number of leading items that pass. All items that pass must come before those that do not. */
export function countPassing<T>(list: readonly T[], passes: (item: T) => boolean): number {
  let low = 0
  let high = list.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (passes(list[middle]!)) low = middle + 1
    else high = middle
  }
  return low
}
