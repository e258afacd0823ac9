/** A view of the store at a fixed revision, for reads that run later. */

import { etcdErrors } from '../../client/wire/etcd-errors.js'
import type { Interval } from './interval.js'
import type { RangeSource } from './range-query.js'
import type { RangeQuery, RangeResult } from './version-reader.js'

/** The part of a store that reads use. */
export interface ReadableStore extends RangeSource {
  /** Newest readable revision. */
  readonly revision: number
  /** Oldest readable revision; -1 before the first compaction. */
  readonly compactRevision: number
}

/**
 * Returns a view for which `revision` is the newest. Reads fail with `compacted` once that revision
 * has been compacted.
 */
export function storeAt(store: ReadableStore, revision: number): ReadableStore {
  return new StoreAtRevision(store, revision)
}

/** A class, because V8 is slow to create an object literal that has a getter. */
class StoreAtRevision implements ReadableStore {
  readonly revision: number
  readonly #store: ReadableStore

  constructor(store: ReadableStore, revision: number) {
    this.#store = store
    this.revision = revision
  }

  get compactRevision(): number {
    return this.#store.compactRevision
  }

  range(interval: Interval, query: RangeQuery): RangeResult {
    const { revision: wanted = 0 } = query
    if (wanted > this.revision) throw etcdErrors.futureRev.error()
    const needsRevision = wanted <= 0 && this.#store.revision !== this.revision
    return this.#store.range(
      interval,
      needsRevision ? { ...query, revision: this.revision } : query,
    )
  }
}
