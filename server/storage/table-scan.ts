/** Reads whole tables in slices, so that the caller can yield to the event loop in between. */

import type { DatabaseReader } from '../host/database/database.js'

/** Upper bounds on a slice. They are low because a write takes several turns, each with a slice. */
const SLICE_BYTES = 128 * 1024
const SLICE_RECORDS_MAX = 250

/** A record of a database. */
export interface TableRecord {
  readonly table: string
  readonly key: string
  readonly value: Uint8Array
}

/** A position in a scan of tables. The database may change between slices. */
export class TableScan {
  readonly #reader: DatabaseReader
  /** Tables that have not been read to their end. The position is in the first. */
  readonly #tables: string[]
  readonly #sliceRecords: number
  #nextKey = ''

  constructor(reader: DatabaseReader, tables: readonly string[], sliceRecords: number) {
    this.#reader = reader
    this.#tables = [...tables]
    this.#sliceRecords = Math.min(sliceRecords, SLICE_RECORDS_MAX)
  }

  get isDone(): boolean {
    return this.#tables.length === 0
  }

  /** Whether a key comes before the position, so that no later slice contains it. */
  hasPassed(table: string, key: string): boolean {
    return table === this.#tables[0] ? key < this.#nextKey : !this.#tables.includes(table)
  }

  /** Returns the next records in order. */
  readSlice(): TableRecord[] {
    const slice: TableRecord[] = []
    let bytes = 0
    while (!this.isDone) {
      const table = this.#tables[0]!
      for (const [key, value] of this.#reader.entries(table, { from: this.#nextKey })) {
        if (slice.length >= this.#sliceRecords || bytes >= SLICE_BYTES) {
          this.#nextKey = key
          return slice
        }
        slice.push({ table, key, value })
        bytes += key.length + value.length
      }
      this.#tables.shift()
      this.#nextKey = ''
    }
    return slice
  }
}
