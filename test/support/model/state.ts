/**
 * The existing keys of a store, now or after a past revision.
 *
 * Both classes keep keys sorted, so the cost of a range depends on its result and not on the size
 * of the store.
 */

import { EventType } from '../../../client/wire/generated/kv.js'
import type { Change, Kv } from './history.js'
import { SortedKeys } from './sorted-keys.js'

/** Existing keys at one revision. */
export interface State {
  get(key: string): Kv | undefined
  has(key: string): boolean
  /** Returns the existing keys in `[key, rangeEnd)` with etcd's semantics, in order. */
  select(key: string, rangeEnd: string): Kv[]
}

/** Returns all keys of a state in order. */
export function listAll(state: State): Kv[] {
  return state.select('', '\0')
}

/** The current state, which changes with every write. */
export class LiveState implements State {
  readonly #kvs = new Map<string, Kv>()
  readonly #keys = new SortedKeys()

  get(key: string): Kv | undefined {
    return this.#kvs.get(key)
  }

  has(key: string): boolean {
    return this.#kvs.has(key)
  }

  select(key: string, rangeEnd: string): Kv[] {
    return this.#keys.select(key, rangeEnd).map((each) => this.#kvs.get(each)!)
  }

  /** Sets a key; undefined deletes it. */
  set(key: string, kv: Kv | undefined): void {
    if (kv === undefined) {
      if (this.#kvs.delete(key)) this.#keys.delete(key)
      return
    }
    if (!this.#kvs.has(key)) this.#keys.add(key)
    this.#kvs.set(key, kv)
  }

  /** Applies a change. */
  apply({ type, kv }: Change): void {
    this.set(kv.key, type === EventType.DELETE ? undefined : kv)
  }
}

/** All versions of a history, which may grow. */
export class Versions {
  readonly #history: readonly Change[]
  /** Number of changes that are indexed. */
  #indexedCount = 0
  readonly #changes = new Map<string, Change[]>()
  readonly #keys = new SortedKeys()

  /** @param history in order of revisions. */
  constructor(history: readonly Change[]) {
    this.#history = history
  }

  /** The state after all changes up to `revision`, inclusive. */
  at(revision: number): State {
    for (; this.#indexedCount < this.#history.length; this.#indexedCount++)
      this.#addChange(this.#history[this.#indexedCount]!)
    const get = (key: string) => this.#get(key, revision)
    const select = (key: string, rangeEnd: string) => {
      const kvs = this.#keys.select(key, rangeEnd).map(get)
      return kvs.filter((kv) => kv !== undefined)
    }
    return { get, has: (key) => get(key) !== undefined, select }
  }

  #addChange(change: Change): void {
    const { key } = change.kv
    const changes = this.#changes.get(key)
    if (changes !== undefined) changes.push(change)
    else {
      this.#changes.set(key, [change])
      this.#keys.add(key)
    }
  }

  /** Returns the last version of the key up to the revision. */
  #get(key: string, revision: number): Kv | undefined {
    const changes = this.#changes.get(key) ?? []
    let low = 0
    let high = changes.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (changes[middle]!.kv.modRevision <= revision) low = middle + 1
      else high = middle
    }
    const last = changes[low - 1]
    return last === undefined || last.type === EventType.DELETE ? undefined : last.kv
  }
}
