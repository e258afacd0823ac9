/**
 * Interface of the backend database: ordered tables, atomic batches and snapshots.
 *
 * Keys are latin1 strings, one character per byte, ordered by `<`. Returned values must not be
 * modified.
 */

/** A change in a batch. An undefined value deletes the key. */
export interface DatabaseWrite {
  readonly table: string
  readonly key: string
  readonly value: Uint8Array | undefined
  /**
   * Set only if the key is greater than all keys in the table; otherwise the write may be lost.
   * LMDB then fills its pages completely.
   */
  readonly isAppend?: boolean
}

/** Half-open range `[from, to)`. If a bound is omitted, the range is open at that end. */
export interface KeyRange {
  readonly from?: string
  readonly to?: string
  readonly reverse?: boolean
  readonly limit?: number
  /**
   * Whether values may share buffers. This is faster, but a value that the caller keeps then keeps
   * its whole buffer in memory. Default false; always true in a {@link DatabaseSnapshot}.
   */
  readonly sharesBuffers?: boolean
  /**
   * Whether the caller uses only the lengths of the values, which may then have any content. LMDB
   * then reads nothing from its file. Default false.
   */
  readonly needsOnlyLengths?: boolean
}

/** Read access. Iterators are valid until the next turn of the event loop. */
export interface DatabaseReader {
  get(table: string, key: string): Uint8Array | undefined
  entries(table: string, range?: KeyRange): Iterable<readonly [key: string, value: Uint8Array]>
}

/** A read-only view of the current state, unaffected by later writes. Must be closed. */
export interface DatabaseSnapshot extends DatabaseReader {
  close(): void
}

/** An open database. */
export interface Database extends DatabaseReader {
  /**
   * Called once, when a read finds that the database does not contain what was written to it. The read
   * then throws the same error, and so do all further writes.
   */
  onDamage?: ((error: Error) => void) | undefined
  /**
   * Applies a batch atomically. It is durable when the promise resolves. After a failure, all
   * further writes fail. Batches are applied in the order of the calls.
   */
  write(batch: readonly DatabaseWrite[]): Promise<void>
  snapshot(): DatabaseSnapshot
  /** Returns the size of the database, and how much of it contains data. */
  sizes(): { readonly totalBytes: number; readonly usedBytes: number }
  close(): Promise<void>
}

/** Receives a record. The value is valid only during the call. */
export type RecordListener = (table: string, key: string, value: Uint8Array) => void

/** Options for {@link Databases.open}. */
export interface OpenOptions {
  /**
   * Path of the open database that this new one is going to replace. Until then, it may be lost when
   * it is closed.
   */
  readonly replaces?: string
  /**
   * Receives all records in order if opening reads them, as LMDB's check does, and otherwise none.
   * They may be damaged if opening then fails.
   */
  readonly onRecord?: RecordListener | undefined
}

/** Opens databases by path. */
export interface Databases {
  /**
   * Database size in bytes above which the leader removes old history, even if the quota is larger.
   * Undefined if history only takes up disk space.
   */
  readonly historyBytesMax?: number
  /** Bytes that each record takes up on the JavaScript heap. Default 0. */
  readonly recordHeapBytes?: number
  /**
   * Opens a database and creates it if it does not exist. Rejects with `DatabaseDamaged` if it does not
   * contain what was written to it.
   */
  open(path: string, tables: readonly string[], options?: OpenOptions): Promise<Database>
  /**
   * Renames a database durably, replacing the one at `to`. Both must be closed, or both open and
   * without pending writes; `from` must then have been opened to replace `to`. An open database
   * that is replaced can be read until it is closed.
   */
  replace(from: string, to: string): Promise<void>
  /** Deletes a closed database if it exists. */
  remove(path: string): Promise<void>
  /** Returns the free bytes on the disk of a database. Undefined for databases in memory. */
  readFreeBytes?(path: string): Promise<number>
}
