/** Set of small integers that finds the next and the previous member in constant time. */

/** A set of integers from 0 to `max`. */
export class ValueSet {
  /** For each number, the smallest member at or after it. */
  readonly #atOrAfter: (number | undefined)[]
  /** For each number, the largest member at or before it. */
  readonly #atOrBefore: (number | undefined)[]
  readonly first: number
  readonly last: number

  /** @param values at least one, none above `max`. */
  constructor(values: readonly number[], max: number) {
    const members = new Set(values)
    this.first = Math.min(...members)
    this.last = Math.max(...members)
    this.#atOrAfter = Array(max + 1)
    this.#atOrBefore = Array(max + 1)
    for (let n = 0, found: number | undefined; n <= max; n++)
      this.#atOrBefore[n] = found = members.has(n) ? n : found
    for (let n = max, found: number | undefined; n >= 0; n--)
      this.#atOrAfter[n] = found = members.has(n) ? n : found
  }

  /** Returns the smallest member at or after `n`. */
  atOrAfter(n: number): number | undefined {
    return this.#atOrAfter[n]
  }

  /** Returns the largest member at or before `n`. */
  atOrBefore(n: number): number | undefined {
    return this.#atOrBefore[n]
  }
}
