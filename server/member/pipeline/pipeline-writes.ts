/**
 * The unapplied writes of one pipeline stream.
 *
 *     add -> batch -> propose -> applied, or proposed again
 *
 * A batch is one log entry, and its writes are committed together. It is therefore limited in size,
 * and ends after a call that may change any number of keys.
 *
 * A write takes effect only if the one before it has been applied. If a batch is lost, the later
 * ones therefore have no effect, and all of them are proposed again. This is always safe, because
 * writes that have already been applied are skipped.
 */

import { encodeBytes } from '../../../client/wire/codec.js'
import { Command } from '../../../client/wire/generated/command.js'
import { PIPELINE_BATCH_CALLS_MAX } from '../../config/limits.js'
import type { Caller } from '../../state/auth/authorize.js'

/** Options for {@link PipelineWrites}. */
export interface PipelineWritesOptions {
  /** Lease id of the session. */
  readonly session: bigint
  /** Index of the log entry that granted the lease. */
  readonly grantedIndex: number
  /** The user whose permissions are checked when the writes are applied. */
  readonly caller: Caller
  /** Maximum number of encoded bytes in one proposal. A larger call is proposed alone. */
  readonly batchBytesMax: number
  /** Proposes an entry to Raft. Returns false if Raft refuses it for now. */
  readonly propose: (data: Uint8Array) => boolean
}

/** Consecutive writes in one proposal. */
interface Batch {
  /** Sequence number of its last write; 0 if it has none. */
  readonly last: number
  /** Whether it has no writes and only acknowledges responses. */
  readonly isAckOnly: boolean
  readonly data: Uint8Array
}

/** Upper bound on the encoding overhead of a call in a batch, in bytes. */
const CALL_OVERHEAD_BYTES = 6

/** Batches, proposes and repeats the writes of one stream. */
export class PipelineWrites {
  readonly #options: PipelineWritesOptions
  /** Unapplied batches, oldest first. */
  #batches: Batch[] = []
  /** Number of `#batches` that Raft has accepted. */
  #proposedCount = 0
  #openBatch: Uint8Array[] = []
  #openBatchBytes = 0
  /** Sequence number of the newest write. */
  #lastSequence = 0
  #acknowledged = 0

  constructor(options: PipelineWritesOptions) {
    this.#options = options
  }

  /** Whether there are unapplied writes. */
  get isWaiting(): boolean {
    return this.#batches.length > 0
  }

  /**
   * Records that the client has received the responses up to this number. The next batch informs
   * the session.
   */
  acknowledge(sequence: number): void {
    this.#acknowledged = Math.max(this.#acknowledged, sequence)
  }

  /** Adds a write. Sequence numbers are consecutive. */
  add(sequence: number, data: Uint8Array): void {
    const bytes = data.length + CALL_OVERHEAD_BYTES
    const isFull = this.#openBatch.length >= PIPELINE_BATCH_CALLS_MAX
    if (isFull || this.#openBatchBytes + bytes > this.#options.batchBytesMax) this.seal()
    this.#openBatch.push(data)
    this.#openBatchBytes += bytes
    this.#lastSequence = sequence
  }

  /** Completes the current batch. */
  seal(): void {
    const calls = this.#openBatch
    if (calls.length === 0) return
    const data = this.#encode(this.#lastSequence - calls.length + 1, calls)
    this.#batches.push({ last: this.#lastSequence, isAckOnly: false, data })
    this.#openBatch = []
    this.#openBatchBytes = 0
  }

  /** Proposes all writes. */
  flush(): void {
    this.seal()
    this.resume()
  }

  /**
   * Drops the batches whose writes have all been applied.
   *
   * @param sequence sequence number of the last applied write.
   */
  onApplied(sequence: number): void {
    while (this.#batches.length > 0 && this.#batches[0]!.last <= sequence) {
      this.#batches.shift()
      this.#proposedCount = Math.max(0, this.#proposedCount - 1)
    }
  }

  /**
   * Proposes the batches that Raft has not accepted. Returns whether Raft has accepted all of them.
   */
  resume(): boolean {
    while (this.#proposedCount < this.#batches.length) {
      if (!this.#options.propose(this.#batches[this.#proposedCount]!.data)) return false
      this.#proposedCount++
    }
    return true
  }

  /** The client has acknowledged the responses up to this sequence number. */
  get acknowledged(): number {
    return this.#acknowledged
  }

  /**
   * Proposes the acknowledgement that the session is waiting for, and all unapplied batches again.
   */
  repeatWithAcknowledgment(): void {
    const batches = this.#batches
    const next = batches[0]
    if (next === undefined) return
    if (next.isAckOnly) batches.shift()
    const data = this.#encode(this.#lastSequence + 1, [])
    batches.unshift({ last: 0, isAckOnly: true, data })
    this.repeat()
  }

  /** Proposes all unapplied batches again. */
  repeat(): void {
    this.#proposedCount = 0
    this.resume()
  }

  #encode(first: number, calls: Uint8Array[]): Uint8Array {
    const { session, grantedIndex, caller } = this.#options
    const { username, revision: authRevision } = caller
    const pipeline = { session, grantedIndex, acknowledged: this.#acknowledged, first, calls }
    return encodeBytes(Command, { username, authRevision, pipeline })
  }
}
