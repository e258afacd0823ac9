/** How evenly work is shared. */

/** Returns Jain's index: 1 if all got the same share, 1/n if one of n got everything. */
export function computeFairness(shares: readonly number[]): number {
  return sum(shares) ** 2 / (shares.length * sum(shares.map((share) => share ** 2)))
}

/** Adds numbers. */
export function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, one) => total + one, 0)
}
