/** A sorted set of keys with range queries. */

/** Keys in ascending order. */
export class SortedKeys {
  /** Ascending, without duplicates. */
  readonly #keys: string[] = []

  /** Adds a key that is not in the set. */
  add(key: string): void {
    this.#keys.splice(this.#lowerBound(key), 0, key)
  }

  /** Removes a key that is in the set. */
  delete(key: string): void {
    this.#keys.splice(this.#lowerBound(key), 1)
  }

  /**
   * Returns the keys in etcd's `[key, range_end)`. An empty end selects the single key, and `\0`
   * all keys at or after `key`.
   */
  select(key: string, rangeEnd: string): string[] {
    const from = this.#lowerBound(key)
    if (rangeEnd === '') return this.#keys[from] === key ? [key] : []
    if (rangeEnd === '\0') return this.#keys.slice(from)
    return this.#keys.slice(from, this.#lowerBound(rangeEnd))
  }

  /** Number of keys that are less than this one. */
  #lowerBound(key: string): number {
    let low = 0
    let high = this.#keys.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#keys[middle]! < key) low = middle + 1
      else high = middle
    }
    return low
  }
}
