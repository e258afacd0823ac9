/** A list that stays sorted while elements are added and deleted. */

/** Upper bound on the elements in a block. A change moves the elements of one block only. */
const BLOCK_SIZE_MAX = 256

/** Elements ordered by a key, which must not change while the element is in the list. */
export class SortedList<T, Key extends string | number> {
  /** Consecutive parts of the list. None is empty. */
  readonly #blocks: T[][] = []
  readonly #keyOf: (item: T) => Key
  #size = 0

  constructor(keyOf: (item: T) => Key) {
    this.#keyOf = keyOf
  }

  get size(): number {
    return this.#size
  }

  /** Returns the element at an index, counted from the lowest key. */
  at(index: number): T | undefined {
    for (const block of this.#blocks) {
      if (index < block.length) return block[index]
      index -= block.length
    }
    return undefined
  }

  /** Returns the first element with a higher key. */
  after(key: Key): T | undefined {
    const isHigher = (item: T) => this.#keyOf(item) > key
    const block = this.#blocks[this.#findBlock(isHigher)]
    return block?.[findFirst(block, isHigher)]
  }

  toArray(): T[] {
    return ([] as T[]).concat(...this.#blocks)
  }

  add(item: T): void {
    const key = this.#keyOf(item)
    const isHigher = (other: T) => this.#keyOf(other) > key
    if (this.#size++ === 0) {
      this.#blocks.push([item])
      return
    }
    const index = Math.min(this.#findBlock(isHigher), this.#blocks.length - 1)
    const block = this.#blocks[index]!
    block.splice(findFirst(block, isHigher), 0, item)
    if (block.length > BLOCK_SIZE_MAX)
      this.#blocks.splice(index + 1, 0, block.splice(BLOCK_SIZE_MAX / 2))
  }

  /** Deletes an element, which must be in the list. */
  delete(item: T): void {
    const key = this.#keyOf(item)
    let index = this.#findBlock((other) => this.#keyOf(other) >= key)
    // Elements with equal keys may span several blocks.
    while (!this.#blocks[index]!.includes(item)) index++
    const block = this.#blocks[index]!
    block.splice(block.indexOf(item), 1)
    if (block.length === 0) this.#blocks.splice(index, 1)
    this.#size--
  }

  /** Returns the index of the first block that has a matching element. */
  #findBlock(matches: (item: T) => boolean): number {
    return findFirst(this.#blocks, (block) => matches(block.at(-1)!))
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
