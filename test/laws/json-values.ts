/** Generates values that JSON can store, and values whose contents it would lose. */

import type { SeededRandom } from '../support/random.js'

const NAMES = ['a', 'b', '', '0', 'a/b', '__proto__', 'constructor', 'toJSON', 'length', '\ud800']
const NUMBERS = [0, -0, 1, -1.5, 0.1 + 0.2, 2 ** 53, 1e21, Number.MAX_VALUE, Number.MIN_VALUE]
const TEXTS = ['', 'a', '"\\', '\0\n', '\ufeffä😀', '\udc00', '9007199254740993', 'null']

class Money {
  readonly #cents: number
  /** A field that JSON leaves out. */
  readonly note = undefined

  constructor(cents: number) {
    this.#cents = cents
  }

  get cents(): number {
    return this.#cents
  }
}

/** Returns a value that JSON can store. It may contain dates and fields that are undefined. */
export function generateValue(random: SeededRandom, depth = 3): unknown {
  const some = <T>(create: () => T) => Array.from({ length: random.int(4) }, create)
  const inner = () => generateValue(random, depth - 1)
  const field = () => [random.pick(NAMES), random.chance(0.1) ? undefined : inner()]
  const leaves = [
    () => random.pick(NUMBERS),
    () => random.pick(TEXTS),
    () => random.pick([true, false, null]),
    () => new Date(random.int(2 ** 31) * 1_000),
  ]
  const containers = [() => some(inner), () => Object.fromEntries(some(field))]
  return random.pick<() => unknown>(depth > 0 && random.chance(0.7) ? containers : leaves)()
}

/** Returns a value with a part whose contents JSON would lose. */
export function generateLossyValue(random: SeededRandom): unknown {
  const lost = random.pick([new Money(5), new Date(Number.NaN), new Set([1]), Number.NaN])
  return random.pick([lost, [lost], { a: generateValue(random), b: [{ lost }] }])
}

/** Returns what a reader of the value's JSON gets. */
export const throughJson = <T>(value: T): T => JSON.parse(JSON.stringify(value))
