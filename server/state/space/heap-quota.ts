/**
 * The heap quota: how much of the JavaScript heap the key index, leases and sessions may take.
 *
 * Their size is computed from their contents, because V8's figures include garbage. Like the space
 * quota, it can make a member request an alarm or stop, but never changes how an entry is applied.
 */

import { ConclaveError } from '../../../client/errors.js'
import { type Heap, type HeapData, measureHeapData } from '../../host/process/heap.js'

const MiB = 2 ** 20

/** Heap that a member needs without any data. */
const BASE_BYTES = 20 * MiB

/**
 * Share of the remaining heap at which writes are refused. The rest is for calls, caches, garbage,
 * and the writes that precede the alarm in the log.
 */
const QUOTA_SHARE = 0.5

/** Share of the remaining heap at which a member stops, before V8 aborts it. */
const FATAL_SHARE = 0.85

/** Share of the room that the live data leaves, at which history must be compacted. */
const HISTORY_SHARE = 0.75

/** Tracks the data on the heap against a limit. */
export class HeapQuota {
  /** Size of the data in bytes at which writes are refused; infinite without a limit. */
  readonly bytesMax: number
  readonly #heap: Heap
  readonly #fatalBytes: number
  /** The part of the heap's data that belongs to this member. */
  readonly #own: HeapData[] = []

  /** @param heap Default: a heap without a limit. */
  constructor(heap: Heap = { bytesMax: Number.POSITIVE_INFINITY, data: new Set() }) {
    const bytes = Math.max(heap.bytesMax - BASE_BYTES, heap.bytesMax / 4)
    this.bytesMax = Math.floor(QUOTA_SHARE * bytes)
    this.#heap = heap
    this.#fatalBytes = FATAL_SHARE * bytes
  }

  /** Size in bytes of the data of all members in the process. */
  get usedBytes(): number {
    return measureHeapData(this.#heap)
  }

  /** The part of {@link usedBytes} that a compaction can free. */
  get historyBytes(): number {
    let bytes = 0
    for (const { historyHeapBytes = 0 } of this.#heap.data) bytes += historyHeapBytes
    return bytes
  }

  /** Whether writes that add data must be refused. */
  get isFull(): boolean {
    return this.usedBytes >= this.bytesMax
  }

  /** Whether history is about to fill the quota. */
  get needsCompaction(): boolean {
    const { historyBytes } = this
    const roomBytes = this.bytesMax - (this.usedBytes - historyBytes)
    return historyBytes > 0 && historyBytes >= HISTORY_SHARE * roomBytes
  }

  /** Counts data until {@link close}. */
  track(data: HeapData): void {
    this.#own.push(data)
    this.#heap.data.add(data)
  }

  /**
   * Checks that the process can go on. Call it while data is loaded, and after each log entry.
   *
   * @throws {ConclaveError} `HEAP_TOO_SMALL`
   */
  assertFits(): void {
    if (this.usedBytes <= this.#fatalBytes) return
    const heapMiB = Math.round(this.#heap.bytesMax / MiB)
    throw new ConclaveError(
      'HEAP_TOO_SMALL',
      `the keys and leases do not fit into the heap of ${heapMiB} MiB. The data is intact: start the member with more memory and a larger heap, such as NODE_OPTIONS=--max-old-space-size=${2 * heapMiB}, then delete keys or compact the history`,
    )
  }

  /** Stops counting this member's data. */
  close(): void {
    for (const data of this.#own.splice(0)) this.#heap.data.delete(data)
  }
}
