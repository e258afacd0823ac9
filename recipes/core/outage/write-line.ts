/**
 * Keeps the writes to one queue or topic in order, however long the cluster is away.
 *
 * Writes go in rounds, and a round starts when the last one has ended. A write goes alone unless the
 * last round has just succeeded, so those made during an outage wait unsent. If the requests of a round
 * fail, its writes are retried one after the other.
 */

import type { Clock } from '../../../client/index.js'
import { LinkedList } from '../../../client/internal.js'
import type { WaitContext } from '../waiting/wait-context.js'

/** A write in a line. All writes of one line have the same type of `data`. */
export interface LinedWrite<Data> {
  readonly data: Data
  readonly waiting: WaitContext
  /** Whether it has waited behind a round that took more than a second. */
  readonly isLate: boolean
}

/** Returns how many of the first writes can be sent together: at least 1. */
export type CountRound<Data> = (writes: readonly LinedWrite<Data>[]) => number

interface Place<Data> extends LinedWrite<Data> {
  isLate: boolean
  isInRound: boolean
  readonly start: () => void
  onFirst?: () => void
}

/** Upper bound on the writes in a round. */
export const ROUND_WRITES_MAX = 500
const SLOW_ROUND_MS = 1_000

/** A write's handle on its line. */
export interface Turn {
  /** Resolves when the write may be sent, or its wait has ended. */
  readonly started: Promise<void>
  /** Resolves when all earlier writes have left, or its wait has ended. Await it before a retry. */
  waitUntilFirst(): Promise<void>
  /** Lets later writes go on. Idempotent. */
  leave(hasSucceeded: boolean): void
}

const turns = new WeakMap<WaitContext, Turn>()

/** Returns the turn of a call. Undefined if it is in no line. */
export function findTurn(waiting: WaitContext): Turn | undefined {
  return turns.get(waiting)
}

/** The pending writes to one queue or topic. */
export class WriteLine<Data> {
  readonly #clock: Clock
  readonly #countRound: CountRound<Data>
  readonly #onEmpty: () => void
  /** The writes of the round come first. */
  readonly #places = new LinkedList<Place<Data>>()
  #roundAtMs: number

  constructor(clock: Clock, countRound: CountRound<Data>, onEmpty: () => void) {
    this.#clock = clock
    this.#countRound = countRound
    this.#onEmpty = onEmpty
    this.#roundAtMs = clock.now()
  }

  /** Adds a write, which must leave when it has ended. */
  join(data: Data, waiting: WaitContext): Turn {
    const { promise: started, resolve: start } = Promise.withResolvers<void>()
    const place: Place<Data> = { data, waiting, start, isLate: false, isInRound: false }
    const link = this.#places.add(place)
    const turn: Turn = {
      started,
      waitUntilFirst: () =>
        new Promise((resolve) => {
          place.onFirst = resolve
          if (place === this.#places.first || waiting.hasEnded) resolve()
        }),
      leave: (hasSucceeded) => {
        if (!turns.delete(waiting)) return
        link.remove()
        this.#advance(hasSucceeded)
      },
    }
    turns.set(waiting, turn)
    waiting.onEnd(() => {
      start()
      place.onFirst?.()
    })
    this.#advance(false)
    return turn
  }

  #advance(hasSucceeded: boolean): void {
    const { first } = this.#places
    if (first === undefined) this.#onEmpty()
    else if (first.isInRound) first.onFirst?.()
    else this.#startRound(hasSucceeded ? ROUND_WRITES_MAX : 1)
  }

  #startRound(writesMax: number): void {
    const nowMs = this.#clock.now()
    if (nowMs - this.#roundAtMs > SLOW_ROUND_MS)
      for (const place of this.#places) place.isLate = true
    this.#roundAtMs = nowMs
    const places: Place<Data>[] = []
    for (const place of this.#places) if (places.push(place) === writesMax) break
    for (const place of places.slice(0, this.#countRound(places))) {
      place.isInRound = true
      place.start()
    }
  }
}

/** Returns how many of the first writes pass the test, and at least 1. */
export function countLeading<T>(writes: readonly T[], test: (write: T) => boolean): number {
  const other = writes.findIndex((write) => !test(write))
  return other < 0 ? writes.length : Math.max(1, other)
}
