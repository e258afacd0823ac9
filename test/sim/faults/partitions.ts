/** Shapes of network partitions. */

import type { SeededRandom } from '../../support/random.js'
import { shuffle } from './episodes.js'

/** Two nodes whose link is cut in both directions. */
export type Pair = readonly [string, string]

/** A shape and the links that it cuts. */
export interface Partition {
  readonly shape: keyof typeof SHAPES
  readonly pairs: readonly Pair[]
}

const SHAPES = {
  /** One node is cut off. */
  isolated: (names: readonly string[]) => crossing([names.slice(0, 1), names.slice(1)]),
  /** Two groups of equal size, or nearly so. */
  halves: (names: readonly string[]) => {
    const middle = Math.ceil(names.length / 2)
    return crossing([names.slice(0, middle), names.slice(middle)])
  },
  /** All links are cut. */
  shattered: (names: readonly string[]) => crossing(names.map((name) => [name])),
  /**
   * Each node reaches a majority, but no two reach the same one: each reaches its neighbours on a
   * ring.
   */
  majorityRing: (names: readonly string[]) => {
    const reach = Math.ceil((names.length - 1) / 4)
    return allPairs(names).filter(([a, b]) => {
      const distance = Math.abs(names.indexOf(a) - names.indexOf(b))
      return Math.min(distance, names.length - distance) > reach
    })
  },
  /** Two groups that are connected only through one node. */
  bridge: (names: readonly string[]) => {
    const rest = names.slice(1)
    const middle = Math.ceil(rest.length / 2)
    return crossing([rest.slice(0, middle), rest.slice(middle)])
  },
  /** Random links. */
  anyGraph: (names: readonly string[], random: SeededRandom) =>
    allPairs(names).filter(() => random.chance(0.5)),
} as const

/** Draws a shape and the position of each node in it. */
export function drawPartition(random: SeededRandom, names: readonly string[]): Partition {
  const shape = random.pick(Object.keys(SHAPES) as (keyof typeof SHAPES)[])
  return { shape, pairs: SHAPES[shape](shuffle(random, names), random) }
}

function allPairs(names: readonly string[]): Pair[] {
  return names.flatMap((a, i) => names.slice(i + 1).map((b): Pair => [a, b]))
}

function crossing(groups: readonly (readonly string[])[]): Pair[] {
  return groups.flatMap((group, i) =>
    groups.slice(i + 1).flatMap((other) => group.flatMap((a) => other.map((b): Pair => [a, b]))),
  )
}
