/**
 * Preallocated zeros after the last record of the open log segment.
 *
 * An append that replaces zeros does not change the size of the file, so the file system does not
 * have to update its metadata. The zeros are written in the background, long before appends need
 * them.
 */

import type { File } from '../host/disk/disk.js'

const ZEROS = new Uint8Array(64 * 1024)

/** The reserve ends at a multiple of this many bytes, so that writes to it never share a page. */
const PAGE_BYTES = 4096

/** The reserve of one file. */
export class ZeroReserve {
  readonly #file: File
  readonly #bytes: number
  readonly #limit: number
  /** Offset up to which the zeros are durable. */
  #end = 0
  /** Settles when the current extension has succeeded or failed. */
  #extending: Promise<void> | undefined
  #hasFailed = false

  /**
   * @param bytes size of the reserve; 0 disables it.
   * @param limit offset beyond which the reserve is never extended, because the segment is full.
   */
  constructor(file: File, bytes: number, limit: number) {
    this.#file = file
    this.#bytes = bytes
    this.#limit = limit
  }

  /** Waits until no more zeros are written before `offset`, where they could overwrite records. */
  async waitUntilClear(offset: number): Promise<void> {
    if (offset > this.#end) await this.#extending
  }

  /** Extends the reserve in the background if less than half of it is left after `recordsEnd`. */
  refill(recordsEnd: number): void {
    if (this.#bytes === 0 || this.#hasFailed || this.#extending !== undefined) return
    if (this.#end - recordsEnd >= this.#bytes / 2 || this.#end >= this.#limit) return
    this.#extending = this.#extend(recordsEnd).finally(() => {
      this.#extending = undefined
    })
  }

  /** Removes the zeros to free their space. They may reappear after a crash. */
  async remove(recordsEnd: number): Promise<void> {
    await this.settle()
    if (this.#file.size > recordsEnd) await this.#file.truncate(recordsEnd)
  }

  /** Waits until the reserve no longer uses the file. */
  async settle(): Promise<void> {
    await this.#extending
  }

  async #extend(recordsEnd: number): Promise<void> {
    const from = Math.max(this.#end, recordsEnd)
    const wanted = Math.min(recordsEnd + this.#bytes, this.#limit)
    const to = Math.ceil(wanted / PAGE_BYTES) * PAGE_BYTES
    const chunks: Uint8Array[] = []
    for (let at = from; at < to; at += ZEROS.length) chunks.push(ZEROS.subarray(0, to - at))
    try {
      await this.#file.writeAt(from, chunks)
      await this.#file.sync()
      this.#end = to
    } catch {
      // Appends then extend the file themselves, and report the error if it persists.
      this.#hasFailed = true
    }
  }
}
