/** Interface to the JavaScript heap, which holds the key index, the leases and the sessions. */

/** Data on the heap. Sizes are estimates in bytes. */
export interface HeapData {
  /** Includes what deleting the data would add, so that a deletion never increases it. */
  readonly heapBytes: number
  /** The part of `heapBytes` that a compaction can free. Default 0. */
  readonly historyHeapBytes?: number
}

/** The heap of a process. */
export interface Heap {
  /** Size in bytes of the long-lived objects at which V8 aborts the process. */
  readonly bytesMax: number
  /** The data of all members in the process. Each member adds and removes its own. */
  readonly data: Set<HeapData>
}

/** Returns the size in bytes of the data of all members in the process. */
export function measureHeapData(heap: Heap): number {
  let bytes = 0
  for (const { heapBytes } of heap.data) bytes += heapBytes
  return bytes
}
