/**
 * Decides which keys a search skips. After a page of similar keys without a recipe, it skips their
 * branch of the key space. While such pages follow, the branches grow, up to the keys' folder. A
 * million similar keys thus cost about a dozen pages.
 */

/** Number of pages without a recipe before any key is skipped, so small stores are read in full. */
const FULL_PAGES = 8
/** Number of skipped branches of one length, after which the next is one byte shorter. */
const BRANCHES_MAX = 3
/** By how many bytes the keys of one kind may differ in length. */
const SLACK_BYTES = 5

/** The state of one search. It takes positions of keys, as in key-spans.ts. */
export class KeySampler {
  /** Number of pages without a recipe so far. */
  pages = 0
  #last: { readonly key: string; readonly branch: string; readonly count: number } | undefined

  get isSkipping(): boolean {
    return this.pages > FULL_PAGES
  }

  /**
   * Takes a page without a recipe. Returns the prefix to skip, if any.
   *
   * @param isLarge whether the page has enough keys to start skipping them.
   */
  add(keys: readonly string[], isLarge: boolean): string | undefined {
    const [key, before] = [keys.at(-1)!, this.#last]
    this.#last = undefined
    this.pages++
    if (!this.isSkipping) return undefined
    if (before && isSibling(key, before.branch) && isAlike(key, before.key)) {
      const { length } = before.branch
      const climbs = before.count >= BRANCHES_MAX && length > 1
      const branch = key.slice(0, climbs ? length - 1 : length)
      this.#last = { key, branch, count: climbs ? 1 : before.count + 1 }
    } else if (isLarge) {
      const [first, middle] = [keys[0]!, keys[keys.length >> 1]!]
      const shared = countShared(first, key)
      // Otherwise the page crosses from one folder into another, and their parent may have recipes.
      const isUniform = Math.max(countShared(first, middle), countShared(middle, key)) <= shared + 2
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

/** Whether a key is in the same folder as a branch that is less than a whole folder. */
function isSibling(key: string, branch: string): boolean {
  return !branch.endsWith('/') && key.startsWith(branch.slice(0, branch.lastIndexOf('/') + 1))
}

function isAlike(a: string, b: string): boolean {
  return Math.abs(a.length - b.length) <= SLACK_BYTES && a.split('/').length === b.split('/').length
}

function countShared(a: string, b: string): number {
  let length = 0
  while (length < a.length && a[length] === b[length]) length++
  return length
}
