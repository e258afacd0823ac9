/** Index of the events of a store by key and revision. */

import type { EventType } from '../../client/wire/generated/kv.js'
import type { ModelEvent } from '../support/model/model.js'

/** Indexes by list of events. */
const indexCache = new WeakMap<readonly ModelEvent[], WatchIndex>()

/** Finds events by key and revision. */
export class WatchIndex {
  readonly #events: readonly ModelEvent[]
  /** Number of indexed events. */
  readonly #size: number
  readonly #byKey = new Map<string, ModelEvent[]>()

  private constructor(events: readonly ModelEvent[]) {
    this.#events = events
    this.#size = events.length
    for (const event of events) {
      const ofKey = this.#byKey.get(event.kv.key)
      if (ofKey === undefined) this.#byKey.set(event.kv.key, [event])
      else ofKey.push(event)
    }
  }

  /** Returns the index of a list of events in order. The list may grow between calls. */
  static of(events: readonly ModelEvent[]): WatchIndex {
    const known = indexCache.get(events)
    if (known !== undefined && known.#size === events.length) return known
    const index = new WatchIndex(events)
    indexCache.set(events, index)
    return index
  }

  /** Changes of a key at one revision. A transaction may change a key twice. */
  find(key: string, revision: number, type: EventType): readonly ModelEvent[] {
    const all = this.#byKey.get(key) ?? []
    const found: ModelEvent[] = []
    for (let i = firstFrom(all, revision); all[i]?.revision === revision; i++)
      if (all[i]!.type === type) found.push(all[i]!)
    return found
  }

  /** Events of one key, or of all, between two revisions, inclusive. */
  *between(from: number, to: number, key?: string): Iterable<ModelEvent> {
    const events = key === undefined ? this.#events : (this.#byKey.get(key) ?? [])
    for (let i = firstFrom(events, from); i < events.length; i++) {
      if (events[i]!.revision > to) return
      yield events[i]!
    }
  }
}

/** Index of the first event with at least this revision, in a sorted list. */
export function firstFrom(events: readonly ModelEvent[], revision: number): number {
  let low = 0
  let high = events.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (events[middle]!.revision < revision) low = middle + 1
    else high = middle
  }
  return low
}
