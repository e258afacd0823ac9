/** Builds a bbolt tree from the bottom up, out of sorted pairs, with one open page on each level. */

import { ELEMENT_BYTES, PAGE_HEADER_BYTES, type Pair } from './bolt-format.js'
import { type Child, PAGE_BYTES, type PageCounter } from './bolt-pages.js'

/** bbolt panics when it rebalances a branch with fewer children. */
const CHILDREN_MIN = 2

interface OpenBranch {
  readonly children: Child[]
  bytes: number
}

/** One tree that is being written. */
export class TreeBuilder {
  readonly #pages: PageCounter
  readonly #flags: number
  #leaf: Pair[] = []
  #leafBytes = PAGE_HEADER_BYTES
  /** The open branch of each level, lowest first. */
  readonly #branches: OpenBranch[] = []

  /** @param flags flags of all leaf elements. */
  constructor(pages: PageCounter, flags = 0) {
    this.#pages = pages
    this.#flags = flags
  }

  /** Adds a pair. Its key must be greater than all earlier ones. */
  add(pair: Pair): void {
    const bytes = ELEMENT_BYTES + pair[0].length + pair[1].length
    if (this.#leafBytes + bytes > PAGE_BYTES && this.#leaf.length > 0) this.#closeLeaf()
    this.#leaf.push(pair)
    this.#leafBytes += bytes
  }

  /** Closes the open pages. Returns the number of the root page. */
  finish(): number {
    this.#closeLeaf()
    for (let level = 0; ; level++) {
      const { children } = this.#branches[level]!
      if (children.length === 1) return children[0]![1]
      this.#closeBranch(level)
    }
  }

  #closeLeaf(): void {
    const page = this.#pages.addLeaf(this.#leafBytes, this.#leaf, this.#flags)
    this.#addChild(0, [this.#leaf[0]?.[0] ?? '', page])
    this.#leaf = []
    this.#leafBytes = PAGE_HEADER_BYTES
  }

  #closeBranch(level: number): void {
    const branch = this.#branches[level]!
    const children = branch.children.splice(0)
    this.#addChild(level + 1, [children[0]![0], this.#pages.addBranch(branch.bytes, children)])
    branch.bytes = PAGE_HEADER_BYTES
  }

  #addChild(level: number, child: Child): void {
    this.#branches[level] ??= { children: [], bytes: PAGE_HEADER_BYTES }
    const branch = this.#branches[level]
    if (branch.bytes + sizeOf(child) > PAGE_BYTES && branch.children.length > CHILDREN_MIN) {
      // The next branch gets one child of this one, in case no further child follows.
      const moved = branch.children.pop()!
      branch.bytes -= sizeOf(moved)
      this.#closeBranch(level)
      this.#addChild(level, moved)
    }
    branch.children.push(child)
    branch.bytes += sizeOf(child)
  }
}

function sizeOf([key]: Child): number {
  return ELEMENT_BYTES + key.length
}
