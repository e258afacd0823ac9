/**
 * Transactions that this member has decoded and checked before it proposed them, so that applying
 * them need not repeat that. Both results depend only on the bytes, so every member applies the
 * same, with or without them.
 */

import type { PipelineCall } from '../../../client/wire/generated/pipeline.js'

/** Bounds on the size of a call. Smaller ones are too many to keep, and quick to decode. */
const CALL_BYTES_MIN = 1024
const CALL_BYTES_MAX = 128 * 1024
const CALLS_MAX = 8

/** The last few large transactions from pipelines. */
export class CheckedTxns {
  readonly #entries: { readonly bytes: Uint8Array; readonly call: PipelineCall }[] = []

  /** Keeps a call whose transaction has passed `checkTxn`. Neither argument may change afterwards. */
  add(bytes: Uint8Array, call: PipelineCall): void {
    if (bytes.length < CALL_BYTES_MIN || bytes.length > CALL_BYTES_MAX) return
    if (this.#entries.push({ bytes, call }) > CALLS_MAX) this.#entries.shift()
  }

  /** Removes and returns the call with these bytes, if it is kept. */
  take(bytes: Uint8Array): PipelineCall | undefined {
    const index = this.#entries.findIndex(
      (entry) => entry.bytes.length === bytes.length && Buffer.compare(entry.bytes, bytes) === 0,
    )
    return index < 0 ? undefined : this.#entries.splice(index, 1)[0]!.call
  }
}
