/** What the set-up of a row works with. */

import { forkRandom } from '../support/fork-random.js'
import type { SeededRandom } from '../support/random.js'
import type { Bed, Process } from './bed.js'

/** A process, as one row sees it. */
export interface Side extends Process {
  /** The name for the row's recipe. It is a part of all keys that belong only to this row. */
  readonly name: string
  /** Draws the same numbers on both sides, and for each use, so that options agree. */
  choose(): SeededRandom
}

/** The process under test, and the rest of the bed. */
export interface Scene extends Side {
  readonly bed: Bed
  readonly other: Side
  readonly random: SeededRandom
  /** One id for each call that will be made. Each contains `name`. */
  readonly ids: readonly string[]
  /** Creates one thing for each call, concurrently. */
  each<T>(create: (id: string) => T): Promise<Awaited<T>[]>
  /** Polls until the result is truthy, and returns it. */
  until<T>(read: () => T): Promise<NonNullable<Awaited<T>>>
}

const POLL_MS = 10
const POLLS_MAX = 1_000

/** Creates the scene of a row that will be called `count` times. */
export function createScene(bed: Bed, row: string, count: number): Scene {
  const name = bed.createName()
  const choose = () => forkRandom(bed.seed, `options of ${row}`)
  const ids = Array.from({ length: count }, (_, i) => `${name}${i}`)
  return {
    ...{ ...bed.own, name, choose, bed, ids },
    other: { ...bed.other, name, choose },
    random: forkRandom(bed.seed, row),
    each: (create) => Promise.all(ids.map((id) => create(id))),
    until: async (read) => {
      for (let polls = 0; polls < POLLS_MAX; polls++) {
        const result = await read()
        if (result) return result
        await bed.sleep(POLL_MS)
      }
      throw new Error(`${row} has waited in vain for ${read}`)
    },
  }
}
