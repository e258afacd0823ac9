/** Adds up the writes that this member has admitted, and that its state may not show yet. */

/** A write counts for one to two such periods, in milliseconds, in case it never gets a result. */
const PERIOD_MS = 2_000

/** Keys or leases, and their size in the database. */
export interface Amount {
  count: number
  bytes: number
}

/** The sum of recent writes. */
export class WriteMeter implements Readonly<Amount> {
  #period = 0
  #current: Amount = { count: 0, bytes: 0 }
  #previous: Amount = { count: 0, bytes: 0 }

  get count(): number {
    return this.#current.count + this.#previous.count
  }

  get bytes(): number {
    return this.#current.bytes + this.#previous.bytes
  }

  /** Forgets old writes, and returns the meter. */
  at(nowMs: number): this {
    const period = Math.floor(nowMs / PERIOD_MS)
    if (period === this.#period) return this
    this.#previous = period === this.#period + 1 ? this.#current : { count: 0, bytes: 0 }
    this.#current = { count: 0, bytes: 0 }
    this.#period = period
    return this
  }

  /** Counts a write. Returns the sum from which to {@link subtract} it when it has a result. */
  add({ count, bytes }: Amount): Amount {
    const sum = this.#current
    sum.count += count
    sum.bytes += bytes
    return sum
  }
}

/** Takes a write out of a sum. */
export function subtract(sum: Amount, count: number, bytes: number): void {
  sum.count -= count
  sum.bytes -= bytes
}

/** Returns a function that calls both. */
export function callBoth(first?: () => void, second?: () => void): (() => void) | undefined {
  if (first === undefined || second === undefined) return first ?? second
  return () => {
    first()
    second()
  }
}
