/** Finds the largest prefixes among keys that arrive in order, with bounded memory. */

/** The live keys under a prefix, or a single key. */
export interface PrefixSize {
  readonly prefix: string
  keys: number
  /** Size of the keys and their values. */
  bytes: number
}

/** Upper bound on the nested prefixes of one key. */
const DEPTH_MAX = 16

/** Adds up keys by prefix. Of nested prefixes with the same keys, it keeps the longest. */
export class PrefixSizes {
  readonly #limit: number
  readonly #by: 'keys' | 'bytes'
  /** The prefixes of the last key, shortest first, each with the keys of its last child. */
  readonly #open: (PrefixSize & { childKeys: number })[] = []
  #largest: PrefixSize[] = []

  constructor(limit: number, by: 'keys' | 'bytes') {
    this.#limit = limit
    this.#by = by
  }

  add(key: string, bytes: number): void {
    for (const [depth, prefix] of listPrefixes(key).entries()) {
      if (this.#open[depth]?.prefix !== prefix) {
        this.#closeFrom(depth)
        this.#open.push({ prefix, keys: 0, bytes: 0, childKeys: 0 })
      }
      this.#open[depth]!.keys++
      this.#open[depth]!.bytes += bytes
    }
  }

  /** Returns the largest prefixes, largest first. */
  finish(): PrefixSize[] {
    this.#closeFrom(0)
    this.#trim()
    return this.#largest
  }

  #closeFrom(depth: number): void {
    while (this.#open.length > depth) {
      const { childKeys, ...size } = this.#open.pop()!
      const parent = this.#open.at(-1)
      if (parent) parent.childKeys = size.keys
      if (size.keys > childKeys && this.#largest.push(size) > 2 * this.#limit) this.#trim()
    }
  }

  #trim(): void {
    this.#largest = this.#largest.sort((a, b) => b[this.#by] - a[this.#by]).slice(0, this.#limit)
  }
}

/** A prefix ends with `/` or `:`. A key without them has one: its first word. The key comes last. */
function listPrefixes(key: string): string[] {
  const prefixes: string[] = []
  for (const { index } of key.matchAll(/[/:]/g))
    if (prefixes.push(key.slice(0, index + 1)) === DEPTH_MAX) break
  if (prefixes.length === 0) prefixes.push(/^\p{L}+[-_.]?/u.exec(key)?.[0] ?? key.slice(0, 1))
  return [...prefixes, key]
}
