/** The reference history of the store, which the checkers compare responses with. */

import { EventType, type Event as WatchEvent } from '../../client/wire/generated/kv.js'
import { type Change, latin1 } from '../support/model/history.js'
import type { ModelEvent } from '../support/model/model.js'
import { Versions } from '../support/model/state.js'
import type { CommittedEntry } from './committed.js'

/** An executed compaction. */
export interface Compaction {
  /** The requested revision, below which nothing can be read afterwards. */
  readonly revision: number
  /** Revision of the store at the time of the compaction. */
  readonly at: number
}

/** The history of a store, from the log or from a watch. */
export interface StoreHistory {
  /** Every event of the store in order. */
  readonly events: readonly ModelEvent[]
  /** Current revision; 1 for an empty store. */
  readonly revision: number
  /** In log order, and so with increasing revisions. Undefined if they are not known. */
  readonly compactions: readonly Compaction[] | undefined
  /** Highest compacted revision, or -1 if there is none. */
  readonly compactRevision: number
  /**
   * Committed commands with calls instead of batches, or undefined if the history comes from a
   * watch.
   */
  readonly log: readonly CommittedEntry[] | undefined
}

/**
 * Creates the history from a watch of all keys that started at revision 2.
 *
 * @throws {Error} if the events do not start at revision 2 or are out of order.
 */
export function createHistoryFromWatch(received: readonly WatchEvent[]): StoreHistory {
  const changes: Change[] = []
  let revision = 1
  for (const [i, { type, kv }] of received.entries()) {
    const next = kv?.modRevision ?? 0
    if (kv === undefined || (next !== revision && next !== revision + 1) || next === 1)
      throw new Error(`event ${i} has revision ${next}, but follows revision ${revision}`)
    revision = next
    changes.push({ type, kv: { ...kv, key: latin1(kv.key) }, prev: undefined })
  }
  const versions = new Versions(changes)
  const events = changes.map(({ type, kv }) => {
    const created = kv.createRevision === kv.modRevision
    const prev = created ? undefined : versions.at(kv.modRevision - 1).get(kv.key)
    return { revision: kv.modRevision, type, kv, prev }
  })
  return { events, revision, compactions: undefined, compactRevision: -1, log: undefined }
}

/** A history with an index by revision. */
export class StoreHistoryIndex {
  readonly storeHistory: StoreHistory
  /** All past states. */
  readonly versions: Versions
  /** Index of the first event of each revision. */
  readonly #first: number[] = []

  constructor(storeHistory: StoreHistory) {
    this.storeHistory = storeHistory
    this.versions = new Versions(storeHistory.events)
    for (const [i, { revision }] of storeHistory.events.entries()) this.#first[revision] ??= i
    this.#first[storeHistory.revision + 1] = storeHistory.events.length
  }

  /** Events of a revision. Revision 1 and revisions that do not exist have none. */
  eventsAt(revision: number): readonly ModelEvent[] {
    const from = this.#first[revision]
    return from === undefined ? [] : this.storeHistory.events.slice(from, this.#first[revision + 1])
  }

  /** Whether the key was missing in a state between two revisions, inclusive. */
  wasMissing(key: string, from: number, to: number): boolean {
    if (!this.versions.at(from).has(key)) return true
    const { events } = this.storeHistory
    return events.some(
      ({ type, kv, revision }) =>
        revision > from && revision <= to && kv.key === key && type === EventType.DELETE,
    )
  }
}
