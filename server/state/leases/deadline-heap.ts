/**
 * A binary min-heap of deadlines.
 *
 * Each node stores its index, so that any node can be moved or removed in O(log n). Leases are
 * moved each time they are renewed.
 */

/** A node in a {@link DeadlineHeap}. Only the heap changes it. */
export interface HeapNode<T> {
  readonly item: T
  /** Deadline in milliseconds on the caller's clock. */
  dueMs: number
  /** Index in the heap; -1 if it is not in one. */
  index: number
}

/** Creates a node outside any heap. */
export function createHeapNode<T>(item: T): HeapNode<T> {
  return { item, dueMs: Number.POSITIVE_INFINITY, index: -1 }
}

/** Orders items by deadline. */
export class DeadlineHeap<T> {
  #nodes: HeapNode<T>[] = []

  get size(): number {
    return this.#nodes.length
  }

  /** The node with the earliest deadline. */
  peek(): HeapNode<T> | undefined {
    return this.#nodes[0]
  }

  /** Sets the deadline of a node, adding it if necessary. */
  set(node: HeapNode<T>, dueMs: number): void {
    node.dueMs = dueMs
    if (node.index < 0) {
      node.index = this.#nodes.length
      this.#nodes.push(node)
    }
    if (!this.#rise(node)) this.#sink(node)
  }

  /** Removes a node, if it is in the heap. */
  remove(node: HeapNode<T>): void {
    const { index } = node
    if (index < 0) return
    node.index = -1
    const last = this.#nodes.pop()!
    if (last === node) return
    this.#place(last, index)
    if (!this.#rise(last)) this.#sink(last)
  }

  clear(): void {
    for (const node of this.#nodes) node.index = -1
    this.#nodes = []
  }

  #place(node: HeapNode<T>, index: number): void {
    this.#nodes[index] = node
    node.index = index
  }

  /** Returns whether the node moved. */
  #rise(node: HeapNode<T>): boolean {
    const start = node.index
    let index = start
    while (index > 0) {
      const parent = this.#nodes[(index - 1) >>> 1]!
      if (parent.dueMs <= node.dueMs) break
      const up = parent.index
      this.#place(parent, index)
      index = up
    }
    if (index === start) return false
    this.#place(node, index)
    return true
  }

  #sink(node: HeapNode<T>): void {
    const nodes = this.#nodes
    let index = node.index
    for (;;) {
      const left = nodes[2 * index + 1]
      if (left === undefined) break
      const right = nodes[2 * index + 2]
      const child = right !== undefined && right.dueMs < left.dueMs ? right : left
      if (child.dueMs >= node.dueMs) break
      const down = child.index
      this.#place(child, index)
      index = down
    }
    this.#place(node, index)
  }
}
