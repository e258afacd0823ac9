/** Cuts links for concurrent faults. A link is restored when the last fault that cut it is over. */

import type { Simulation } from '../../simulator/simulation.js'

/** A link from one node to another. */
export interface Direction {
  readonly from: string
  readonly to: string
}

/** Reference counts of cut links. */
export class LinkCuts {
  readonly #simulation: Simulation
  /** Number of cuts, keyed by `from>to`. A link is cut while its number is greater than 0. */
  readonly #counts = new Map<string, number>()

  constructor(simulation: Simulation) {
    this.#simulation = simulation
  }

  cut(directions: readonly Direction[]): void {
    for (const direction of directions) this.#add(direction, 1)
  }

  heal(directions: readonly Direction[]): void {
    for (const direction of directions) this.#add(direction, -1)
  }

  #add({ from, to }: Direction, one: number): void {
    const key = `${from}>${to}`
    const count = (this.#counts.get(key) ?? 0) + one
    this.#counts.set(key, count)
    this.#simulation.network.link(from, to).cut = count > 0
  }
}

/** Returns both directions of all links between two groups of nodes. */
export function directionsBetween(one: readonly string[], other: readonly string[]): Direction[] {
  return one.flatMap((a) =>
    other
      .filter((b) => b !== a)
      .flatMap((b) => [
        { from: a, to: b },
        { from: b, to: a },
      ]),
  )
}

/** Returns both directions of all links among these nodes. */
export function directionsAmong(names: readonly string[]): Direction[] {
  return names.flatMap((from) => names.filter((to) => to !== from).map((to) => ({ from, to })))
}
