/** Fills a new database in batches. The next batch is collected while one is being written. */

import type { Database, DatabaseWrite } from '../host/database/database.js'

/** A batch is full once it has this many writes, or its values keep this many bytes in memory. */
const BATCH_WRITES_MAX = 20_000
const BATCH_BYTES_MAX = 16 * 2 ** 20

/** Collects writes. The methods that return a promise reject with the errors of the database. */
export class BatchWriter {
  readonly #database: Database
  #batch: DatabaseWrite[] = []
  #bytes = 0
  #lastBuffer: ArrayBufferLike | undefined
  #writing: Promise<void> = Promise.resolve()

  constructor(database: Database) {
    this.#database = database
  }

  /** Adds a write. The value is not copied. @param isAppend see {@link DatabaseWrite}. */
  put(table: string, key: string, value: Uint8Array, isAppend = false): void {
    this.#batch.push({ table, key, value, isAppend })
    const { buffer } = value
    if (buffer !== this.#lastBuffer) this.#bytes += buffer.byteLength
    this.#lastBuffer = buffer
  }

  /** Starts to write the batch if it is full. */
  async writeIfFull(): Promise<void> {
    if (this.#batch.length >= BATCH_WRITES_MAX || this.#bytes >= BATCH_BYTES_MAX)
      await this.#startWrite()
  }

  /** Resolves when all writes are durable. */
  async flush(): Promise<void> {
    await this.#startWrite()
    await this.#writing
  }

  async #startWrite(): Promise<void> {
    await this.#writing
    this.#writing = this.#database.write(this.#batch)
    // The next call reports the error.
    this.#writing.catch(() => {})
    this.#batch = []
    this.#bytes = 0
  }
}
