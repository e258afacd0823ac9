/** A sorted list whose changes cost the same whatever its length. */

/** A chunk that grows beyond this many items is split in half. */
const CHUNK_ITEMS_MAX = 512

/** A list that stays sorted. It is stored in chunks, so a change moves only a few items. */
export class SortedList<T> {
  /** In order; none is empty. */
  #chunks: T[][] = []
  #size = 0
  /** The position after the last added item, which may be outdated. Items often arrive in runs. */
  #cursorChunk = 0
  #cursorIndex = 0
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

  get size(): number {
    return this.#size
  }

  /** Returns the item at an index, counted from the first. */
  at(index: number): T | undefined {
    for (const chunk of this.#chunks) {
      if (index < chunk.length) return chunk[index]
      index -= chunk.length
    }
    return undefined
  }

  /** Returns the first match. All later items must match too. */
  find(matches: (item: T) => boolean): T | undefined {
    const chunk = this.#chunks[this.#findChunk(matches)]
    return chunk?.[findFirst(chunk, matches)]
  }

  /** Yields the items in order. Do not change the list meanwhile. */
  *[Symbol.iterator](): Iterator<T> {
    for (const chunk of this.#chunks) yield* chunk
  }

  toArray(): T[] {
    return ([] as T[]).concat(...this.#chunks)
  }

  add(item: T): void {
    this.#size++
    if (this.#chunks.length === 0) return void this.#chunks.push([item])
    if (!this.#belongsAtCursor(item)) this.#moveCursor(item)
    const chunk = this.#chunks[this.#cursorChunk]!
    const index = this.#cursorIndex++
    if (index === chunk.length) chunk.push(item)
    else chunk.splice(index, 0, item)
    if (chunk.length > CHUNK_ITEMS_MAX)
      this.#chunks.splice(this.#cursorChunk + 1, 0, chunk.splice(CHUNK_ITEMS_MAX / 2))
  }

  #belongsAtCursor(item: T): boolean {
    const chunk = this.#chunks[this.#cursorChunk]
    const index = this.#cursorIndex
    if (chunk === undefined || index === 0 || index > chunk.length) return false
    if (this.#compare(chunk[index - 1]!, item) >= 0) return false
    if (index < chunk.length) return this.#compare(chunk[index]!, item) >= 0
    return this.#cursorChunk === this.#chunks.length - 1
  }

  #moveCursor(item: T): void {
    const isLater = (other: T) => this.#compare(other, item) >= 0
    this.#cursorChunk = this.#findChunk(isLater)
    this.#cursorIndex = findFirst(this.#chunks[this.#cursorChunk]!, isLater)
  }

  /**
   * Removes an item if the list contains it. Call this before changing any field that determines
   * the order.
   */
  delete(item: T): void {
    if (item === this.first && this.#chunks[0]!.length > 1) {
      this.#size--
      return void this.#chunks[0]!.shift()
    }
    const isNotEarlier = (other: T) => this.#compare(other, item) >= 0
    const chunkIndex = this.#findChunk(isNotEarlier)
    const chunk = this.#chunks[chunkIndex] ?? []
    const index = findFirst(chunk, isNotEarlier)
    if (chunk[index] !== item) return
    this.#size--
    if (chunk.length === 1) this.#chunks.splice(chunkIndex, 1)
    else chunk.splice(index, 1)
  }

  clear(): void {
    this.#chunks = []
    this.#size = 0
  }

  /** Returns the index of the first chunk that has a match, or else of the last chunk. */
  #findChunk(matches: (item: T) => boolean): number {
    const index = findFirst(this.#chunks, (chunk) => matches(chunk.at(-1)!))
    return Math.min(index, this.#chunks.length - 1)
  }
}

/** Binary search for the first match, where all later items match too. The length if none does. */
export function findFirst<T>(items: readonly T[], matches: (item: T) => boolean): number {
  let [from, to] = [0, items.length]
  while (from < to) {
    const middle = (from + to) >> 1
    if (matches(items[middle]!)) to = middle
    else from = middle + 1
  }
  return from
}

/** Compares strings by their UTF-16 code units, whatever the locale. */
export function compareStrings(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}
