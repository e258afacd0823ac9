/**
 * Decides which keys a search skips. After a page of similar keys without a recipe, it skips their
 * branch of the key space, and after several such branches their parent. A million similar keys
 * thus cost about 20 pages.
 */

/** Number of pages without a recipe before any key is skipped, so small stores are read in full. */
const FULL_PAGES = 16
/** Number of skipped branches after which their parent is skipped. */
const BRANCHES_MAX = 4
/** By how many bytes the keys of one kind may differ, in their length or their shared prefix. */
const SLACK_BYTES = 3

/** The state of one search. It takes positions of keys, as in key-spans.ts. */
export class KeySampler {
  /** Number of pages without a recipe so far. */
  pages = 0
  #last: { readonly key: string; readonly branch: string; readonly count: number } | undefined

  /** Takes a full page without a recipe. Returns the prefix to skip, if any. */
  add(keys: readonly string[]): string | undefined {
    const [key, before] = [keys.at(-1)!, this.#last]
    this.#last = undefined
    if (++this.pages <= FULL_PAGES) return undefined
    if (before && key.startsWith(before.branch.slice(0, -1)) && isAlike(key, before.key)) {
      const { length } = before.branch
      const climbs = before.count + 1 >= BRANCHES_MAX && length > 1
      const branch = key.slice(0, climbs ? length - 1 : length)
      this.#last = { key, branch, count: climbs ? 1 : before.count + 1 }
    } else {
      const [first, middle] = [keys[0]!, keys[keys.length >> 1]!]
      const shared = countShared(first, key)
      // Otherwise the page crosses from one folder into another, and their parent may have recipes.
      const isUniform =
        Math.max(countShared(first, middle), countShared(middle, key)) <= shared + SLACK_BYTES
      if (isUniform && isAlike(first, key))
        this.#last = { key, branch: key.slice(0, shared + 1), count: 1 }
    }
    return this.#last?.branch
  }

  /** Takes note of a page with a recipe. */
  reset(): void {
    this.#last = undefined
  }
}

function isAlike(a: string, b: string): boolean {
  return Math.abs(a.length - b.length) <= SLACK_BYTES && a.split('/').length === b.split('/').length
}

function countShared(a: string, b: string): number {
  let length = 0
  while (length < a.length && a[length] === b[length]) length++
  return length
}
