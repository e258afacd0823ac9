/** Random distributions for the numbers in a plan, which holds the settings of one run. */

import type { SeededRandom } from '../../support/random.js'

/** Draws from a log-uniform distribution on `[from, to]`. `from` must be greater than 0. */
export function logUniform(random: SeededRandom, from: number, to: number): number {
  return from * (to / from) ** random.next()
}

/** Same as {@link logUniform}, for integers. */
export function logInteger(random: SeededRandom, from: number, to: number): number {
  return Math.round(logUniform(random, from, to))
}

/** Rounds to three significant digits, so that plans are readable. */
export function tidyNumber(value: number): number {
  return Number(value.toPrecision(3))
}
