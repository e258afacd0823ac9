/** A sorted list whose changes cost the same whatever its length, and the order of items. */

/** A chunk that grows beyond this many items is split in half. */
const CHUNK_ITEMS_MAX = 512

/** A list that stays sorted. It is stored in chunks, so a change moves only a few items. */
export class SortedList<T> {
  /** In order; none is empty. */
  #chunks: T[][] = []
  readonly #compare: (a: T, b: T) => number

  /**
   * @param compare compares two items like the callback of `Array.sort`; 0 only for the same item.
   */
  constructor(compare: (a: T, b: T) => number) {
    this.#compare = compare
  }

  get first(): T | undefined {
    return this.#chunks[0]?.[0]
  }

  /** Yields the items in order. Do not change the list meanwhile. */
  *[Symbol.iterator](): Iterator<T> {
    for (const chunk of this.#chunks) yield* chunk
  }

  toArray(): T[] {
    return ([] as T[]).concat(...this.#chunks)
  }

  add(item: T): void {
    const chunkIndex = this.#findChunk(item)
    const chunk = this.#chunks[chunkIndex]
    if (chunk === undefined) return void this.#chunks.push([item])
    chunk.splice(this.#findIndex(chunk, item), 0, item)
    if (chunk.length > CHUNK_ITEMS_MAX)
      this.#chunks.splice(chunkIndex + 1, 0, chunk.splice(CHUNK_ITEMS_MAX / 2))
  }

  /**
   * Removes an item if the list contains it. Call this before changing any field that determines
   * the order.
   */
  delete(item: T): void {
    const chunkIndex = this.#findChunk(item)
    const chunk = this.#chunks[chunkIndex] ?? []
    const index = this.#findIndex(chunk, item)
    if (chunk[index] !== item) return
    if (chunk.length === 1) this.#chunks.splice(chunkIndex, 1)
    else chunk.splice(index, 1)
  }

  clear(): void {
    this.#chunks = []
  }

  /** Index of the first chunk that does not end before the item, or else of the last chunk. */
  #findChunk(item: T): number {
    let low = 0
    let high = this.#chunks.length - 1
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.#compare(this.#chunks[middle]!.at(-1)!, item) < 0) low = middle + 1
      else high = middle
    }
    return low
  }

  /** Index of the first item that does not sort before this one. */
  #findIndex(chunk: readonly T[], item: T): number {
    let low = 0
    let high = chunk.length
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.#compare(chunk[middle]!, item) < 0) low = middle + 1
      else high = middle
    }
    return low
  }
}

/** Fields that determine the position of an item. */
export interface ItemPosition {
  readonly id: string
  readonly priority: number
  readonly createRevision: number
  readonly place: number
}

/** Compares by priority, highest first, then by create revision, so clocks do not matter. */
export function compareItems(a: ItemPosition, b: ItemPosition): number {
  return (
    b.priority - a.priority ||
    a.createRevision - b.createRevision ||
    a.place - b.place ||
    (a.id < b.id ? -1 : a.id > b.id ? 1 : 0)
  )
}
