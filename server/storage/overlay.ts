/** Uncommitted writes, and reads that merge them with the database. */

import type { DatabaseReader, DatabaseWrite, KeyRange } from '../host/database/database.js'
import { lowerBound, OrderedMap, readRange } from '../host/database/ordered-map.js'

/** Estimated size of a write on disk, in addition to its key and value. */
const WRITE_OVERHEAD_BYTES = 32
/** Upper bound on the writes in a table's lists, which may have to move to its map in one step. */
const LISTED_WRITES_MAX = 12_000

/**
 * The writes to one table. A deletion is stored as `null`, so that it hides the key in the
 * database. The sorted map is created by the first range read, because most batches never need it.
 *
 * New versions arrive in key order. As long as all writes do, they stay in two lists, which saves
 * hashing and sorting the keys.
 */
export class OverlayTable {
  #listedKeys: string[] = []
  #listedValues: (Uint8Array | null)[] = []
  /** Replaces the lists. */
  #map: Map<string, Uint8Array | null> | undefined
  #sorted: OrderedMap<Uint8Array | null> | undefined
  #putIterator: Iterator<[string, Uint8Array | null], undefined> | undefined

  /** Returns `null` for a deleted key, `undefined` for one that was not written. */
  get(key: string): Uint8Array | null | undefined {
    if (this.#map !== undefined) return this.#map.get(key)
    const keys = this.#listedKeys
    if (keys.length === 0 || key < keys[0]!) return undefined
    const index = lowerBound(keys, key)
    return keys[index] === key ? this.#listedValues[index] : undefined
  }

  /** Sets a value. Returns the previous one. */
  set(key: string, value: Uint8Array | null): Uint8Array | null | undefined {
    const keys = this.#listedKeys
    const isInOrder = keys.length === 0 || key > keys[keys.length - 1]!
    if (this.#map === undefined && isInOrder && keys.length < LISTED_WRITES_MAX) {
      keys.push(key)
      this.#listedValues.push(value)
      return undefined
    }
    const map = this.#useMap()
    const before = map.get(key)
    map.set(key, value)
    this.#sorted?.set(key, value)
    return before
  }

  /** Removes and returns up to `max` values, oldest first. Skips deletions. */
  takePut(max: number): (readonly [string, Uint8Array])[] {
    const taken: (readonly [string, Uint8Array])[] = []
    const map = this.#useMap()
    while (taken.length < max) {
      // Continues after the entries that earlier calls removed or skipped.
      this.#putIterator ??= map.entries()
      const { done, value: entry } = this.#putIterator.next()
      if (done) {
        this.#putIterator = undefined
        break
      }
      const [key, value] = entry
      if (value === null) continue
      taken.push([key, value])
      map.delete(key)
      this.#sorted?.delete(key)
    }
    return taken
  }

  /** Returns the entries of a range in order, as of this call. */
  entries(range: KeyRange): Iterable<readonly [string, Uint8Array | null]> {
    this.#sorted ??= toOrderedMap(this.#useMap())
    return readRange(this.#sorted, range)
  }

  /** Returns all entries in order. */
  sortedEntries(): (readonly [string, Uint8Array | null])[] {
    if (this.#map !== undefined) return [...this.#map].sort(([a], [b]) => (a < b ? -1 : 1))
    return this.#listedKeys.map((key, i) => [key, this.#listedValues[i] ?? null])
  }

  #useMap(): Map<string, Uint8Array | null> {
    if (this.#map === undefined) {
      this.#map = new Map(this.sortedEntries())
      this.#listedKeys = []
      this.#listedValues = []
    }
    return this.#map
  }
}

function toOrderedMap<V extends Uint8Array | null>(values: ReadonlyMap<string, V>): OrderedMap<V> {
  const sorted = new OrderedMap<V>()
  for (const [key, value] of values) sorted.set(key, value)
  return sorted
}

/** One batch of writes. The last write to a key wins. */
export class Overlay {
  /**
   * Resolves when this batch is durable, and rejects if its commit fails. Callers may ignore the
   * rejection.
   */
  readonly done: Promise<void>
  resolve!: () => void
  reject!: (reason: Error) => void

  /** Number of written keys. */
  writes = 0
  /** Estimated size on disk. */
  bytes = 0

  readonly #tables = new Map<string, OverlayTable>()

  constructor() {
    this.done = new Promise((resolve, reject) => {
      this.resolve = resolve
      this.reject = reject
    })
    this.done.catch(() => {})
  }

  /** Returns `null` for a deleted key, `undefined` for one that was not written. */
  get(table: string, key: string): Uint8Array | null | undefined {
    return this.#tables.get(table)?.get(key)
  }

  table(name: string): OverlayTable | undefined {
    return this.#tables.get(name)
  }

  set(name: string, key: string, value: Uint8Array | null): void {
    let table = this.#tables.get(name)
    if (!table) {
      table = new OverlayTable()
      this.#tables.set(name, table)
    }
    const before = table.set(key, value)
    if (before === undefined) {
      this.writes++
      this.bytes += key.length + WRITE_OVERHEAD_BYTES
    }
    this.bytes += (value?.length ?? 0) - (before?.length ?? 0)
  }

  /** Moves up to `max` values of one table to a new overlay. */
  split(name: string, max: number): Overlay | undefined {
    const taken = this.#tables.get(name)?.takePut(max) ?? []
    if (taken.length === 0) return undefined
    const part = new Overlay()
    for (const [key, value] of taken) part.set(name, key, value)
    this.writes -= part.writes
    this.bytes -= part.bytes
    return part
  }

  /** Converts the writes to a batch for the database, with the keys of each table in order. */
  toBatch(): DatabaseWrite[] {
    const batch: DatabaseWrite[] = []
    for (const [table, writes] of this.#tables) {
      for (const [key, value] of writes.sortedEntries())
        batch.push({ table, key, value: value ?? undefined })
    }
    return batch
  }
}

/**
 * Returns the entries of a table, including uncommitted writes. The newest overlay must be last.
 * Writes to an overlay after this call are not included; the database is first read when the
 * iteration starts.
 */
export function mergeEntries(
  database: DatabaseReader,
  table: string,
  range: KeyRange,
  overlays: readonly (OverlayTable | undefined)[],
): Iterable<readonly [string, Uint8Array]> {
  const { limit = Number.POSITIVE_INFINITY, ...unlimited } = range
  const views = overlays.map((overlay) => overlay?.entries(unlimited))
  const reverse = range.reverse ?? false
  return {
    *[Symbol.iterator]() {
      let remaining = limit
      if (remaining <= 0) return
      let merged: Iterable<readonly [string, Uint8Array | null]> = database.entries(
        table,
        unlimited,
      )
      for (const view of views) if (view) merged = merge(merged, view, reverse)
      for (const [key, value] of merged) {
        if (value === null) continue
        yield [key, value]
        if (--remaining <= 0) return
      }
    },
  }
}

type Entry = readonly [string, Uint8Array | null]

/**
 * Merges two iterables that have the same order. For a key in both, the entry from `above` wins.
 */
function* merge(
  below: Iterable<Entry>,
  above: Iterable<Entry>,
  reverse: boolean,
): Generator<Entry> {
  const upper = above[Symbol.iterator]()
  let next = upper.next()
  for (const entry of below) {
    const key = entry[0]
    while (!next.done && (reverse ? next.value[0] > key : next.value[0] < key)) {
      yield next.value
      next = upper.next()
    }
    if (!next.done && next.value[0] === key) {
      yield next.value
      next = upper.next()
    } else {
      yield entry
    }
  }
  while (!next.done) {
    yield next.value
    next = upper.next()
  }
}
