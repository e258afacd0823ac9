/**
 * Copies a database that is being written to.
 *
 * A scan copies the records in order. A write to a key that the scan has passed is repeated in the
 * copy; the scan finds the others. No snapshot is held, which would make the source grow.
 */

import type { Database, DatabaseWrite } from '../host/database/database.js'
import type { TableScan } from './table-scan.js'

/** Upper bounds on the slices that wait for the disk. A large sync would delay those of the log. */
const PENDING_SLICES_MAX = 64
const PENDING_BYTES_MAX = 4 * 2 ** 20

/** The scan must copy this many bytes for each byte written to the source, so that it ends. */
const SCAN_BYTES_PER_WRITTEN_BYTE = 2

/** Writes to the source wait while the scan is more than this many bytes behind that rate. */
const LAG_BYTES_MAX = 64 * 2 ** 20

/** A copy in progress. */
export class DatabaseCopy {
  readonly #scan: TableScan
  readonly #target: Database
  /** Resolves when all writes to the target so far have succeeded or failed. */
  #written: Promise<unknown> = Promise.resolve()
  readonly #pendingSlices: { written: Promise<unknown>; bytes: number }[] = []
  #pendingBytes = 0
  #failure: { readonly error: unknown } | undefined
  #lagBytes = 0

  /** @param target an empty database. */
  constructor(scan: TableScan, target: Database) {
    this.#scan = scan
    this.#target = target
  }

  /** Whether writes to the source must wait for further slices. */
  get isLagging(): boolean {
    return this.#lagBytes > LAG_BYTES_MAX
  }

  /** Copies the next slice. Rejects if a write to the target has failed. */
  async copySlice(): Promise<void> {
    const slice: DatabaseWrite[] = []
    this.#scan.visitSlice((key, value, table) => slice.push({ table, key, value, isAppend: true }))
    const bytes = countBytes(slice)
    this.#lagBytes = Math.max(0, this.#lagBytes - bytes)
    this.#write(slice)
    this.#pendingSlices.push({ written: this.#written, bytes })
    this.#pendingBytes += bytes
    while (
      this.#pendingSlices.length > PENDING_SLICES_MAX ||
      this.#pendingBytes > PENDING_BYTES_MAX
    ) {
      const oldest = this.#pendingSlices.shift()!
      await oldest.written
      this.#pendingBytes -= oldest.bytes
    }
    if (this.#failure) throw this.#failure.error
  }

  /** Must be called with each batch that the source has committed, in order. */
  onCommitted(batch: readonly DatabaseWrite[]): void {
    this.#lagBytes += SCAN_BYTES_PER_WRITTEN_BYTE * countBytes(batch)
    this.#write(batch.filter(({ table, key }) => this.#scan.hasPassed(table, key)))
  }

  /** Resolves when everything copied so far is durable. Rejects if a write has failed. */
  async flush(): Promise<void> {
    await this.#written
    if (this.#failure) throw this.#failure.error
  }

  #write(batch: readonly DatabaseWrite[]): void {
    if (batch.length === 0 || this.#failure) return
    const written = this.#target.write(batch).catch((error: unknown) => {
      this.#failure ??= { error }
    })
    this.#written = this.#written.then(() => written)
  }
}

function countBytes(batch: readonly DatabaseWrite[]): number {
  return batch.reduce((bytes, { key, value }) => bytes + key.length + (value?.length ?? 0), 0)
}
