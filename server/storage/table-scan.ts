/** Reads tables in slices, so that the caller can yield to the event loop in between. */

import type { DatabaseReader, KeyRange } from '../host/database/database.js'

/** Upper bounds on a slice. A record that exceeds them gets a slice of its own. */
export interface SliceBudget {
  readonly records: number
  /** Total size of keys and values. */
  readonly bytes: number
  /** Added to the size of each record. Default 0. */
  readonly recordOverheadBytes?: number
}

/** Returns the budget for background work. It is low: a write takes several turns, each with a slice. */
export function backgroundBudget(sliceRecords: number): SliceBudget {
  return { records: Math.min(sliceRecords, 250), bytes: 128 * 1024 }
}

/** A position in a scan of tables. No iterator is open between slices, so the database may change. */
export class TableScan {
  readonly #reader: DatabaseReader
  /** Tables that have not been read to their end. The position is in the first. */
  readonly #tables: string[]
  readonly #budget: SliceBudget
  readonly #range: KeyRange
  #nextKey: string

  /** @param range the part of each table to read. Default: all of it. */
  constructor(
    reader: DatabaseReader,
    tables: readonly string[],
    budget: SliceBudget,
    range: Omit<KeyRange, 'reverse' | 'limit'> = {},
  ) {
    this.#reader = reader
    this.#tables = [...tables]
    this.#budget = budget
    this.#range = range
    this.#nextKey = range.from ?? ''
  }

  get isDone(): boolean {
    return this.#tables.length === 0
  }

  /** Whether a key comes before the position, so that no later slice contains it. */
  hasPassed(table: string, key: string): boolean {
    return table === this.#tables[0] ? key < this.#nextKey : !this.#tables.includes(table)
  }

  /** Calls `visit` for each record of the next slice, in order. */
  visitSlice(visit: (key: string, value: Uint8Array, table: string) => void): void {
    const { records: recordsMax, bytes: bytesMax, recordOverheadBytes = 0 } = this.#budget
    let records = 0
    let bytes = 0
    while (!this.isDone) {
      const table = this.#tables[0]!
      const range = { ...this.#range, from: this.#nextKey }
      for (const [key, value] of this.#reader.entries(table, range)) {
        bytes += recordOverheadBytes + key.length + value.length
        if (records > 0 && (records >= recordsMax || bytes > bytesMax)) {
          this.#nextKey = key
          return
        }
        records++
        visit(key, value, table)
      }
      this.#tables.shift()
      this.#nextKey = this.#range.from ?? ''
    }
  }

  /** Returns the keys and values of the next slice. It is empty only if the range is. */
  readSlice(): [key: string, value: Uint8Array][] {
    const slice: [string, Uint8Array][] = []
    this.visitSlice((key, value) => slice.push([key, value]))
    return slice
  }
}
