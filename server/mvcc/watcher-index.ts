/**
 * Finds the watchers for a key.
 *
 * Watchers of single keys are in a map. Watchers of ranges are in an interval tree: a treap with a
 * node for each distinct interval. A node stores the furthest end in its subtree. With n intervals
 * and m matches, a lookup takes O(log n + m) steps for nested or disjoint intervals, and O(m log n)
 * in the worst case.
 */

import { type Interval, isPoint } from './interval.js'

/** A node of the treap. */
interface Node<T> {
  readonly interval: Interval
  readonly items: Set<T>
  /** Invariant: not below the priorities of its children. */
  readonly priority: number
  left: Node<T> | undefined
  right: Node<T> | undefined
  /** Furthest end in this subtree; undefined if an interval is open-ended. */
  end: string | undefined
}

/**
 * A multimap from intervals to items, looked up by key. Items must not be Sets, because a Set in
 * the index stands for several items.
 */
export class WatcherIndex<T extends object> {
  /** A single watcher is stored without a Set, because most keys have only one. */
  readonly #points = new Map<string, T | Set<T>>()
  #root: Node<T> | undefined
  #size = 0
  #priorityState = 0x2545_f491

  /** Number of items. */
  get size(): number {
    return this.#size
  }

  /** Adds an item under a non-empty interval. The item must not be in the index yet. */
  add(interval: Interval, item: T): void {
    const { from, to } = interval
    if (to !== undefined && from >= to) throw new Error('Cannot index an empty interval')
    this.#size++
    if (!isPoint(interval)) this.#root = this.#insert(this.#root, interval, item)
    else {
      const existing = this.#points.get(from)
      if (existing === undefined) this.#points.set(from, item)
      else if (existing instanceof Set) existing.add(item)
      else this.#points.set(from, new Set([existing, item]))
    }
  }

  /** Removes an item from the interval that it was added under. */
  delete(interval: Interval, item: T): void {
    this.#size--
    if (!isPoint(interval)) {
      this.#root = remove(this.#root, interval, item)
      return
    }
    const existing = this.#points.get(interval.from)
    if (existing === item) this.#points.delete(interval.from)
    else if (!(existing instanceof Set && existing.delete(item)))
      throw new Error('Not in the index')
    else if (existing.size === 0) this.#points.delete(interval.from)
  }

  /** Returns the items whose interval contains the key, in any order, as a new list. */
  find(key: string): T[] {
    const found: T[] = []
    const existing = this.#points.size > 0 ? this.#points.get(key) : undefined
    if (existing instanceof Set) for (const item of existing) found.push(item)
    else if (existing !== undefined) found.push(existing)
    collect(this.#root, key, found)
    return found
  }

  #insert(node: Node<T> | undefined, interval: Interval, item: T): Node<T> {
    if (node === undefined) return this.#createNode(interval, item)
    const order = compare(interval, node.interval)
    if (order === 0) {
      node.items.add(item)
      return node
    }
    const side = order < 0 ? 'left' : 'right'
    node[side] = this.#insert(node[side], interval, item)
    const top = node[side].priority > node.priority ? rotateUp(node, side) : node
    updateEnd(top)
    return top
  }

  #createNode(interval: Interval, item: T): Node<T> {
    const items = new Set([item])
    const priority = this.#nextPriority()
    return { interval, items, priority, left: undefined, right: undefined, end: interval.to }
  }

  /** Xorshift. Priorities need not be unpredictable, so no random source is used. */
  #nextPriority(): number {
    let state = this.#priorityState
    state ^= state << 13
    state ^= state >>> 17
    state ^= state << 5
    this.#priorityState = state
    return state
  }
}

function collect<T>(node: Node<T> | undefined, key: string, found: T[]): void {
  if (node === undefined || !isBefore(key, node.end)) return
  collect(node.left, key, found)
  if (key < node.interval.from) return
  if (isBefore(key, node.interval.to)) for (const item of node.items) found.push(item)
  collect(node.right, key, found)
}

function remove<T>(node: Node<T> | undefined, interval: Interval, item: T): Node<T> | undefined {
  if (node === undefined) throw new Error('Not in the index')
  const order = compare(interval, node.interval)
  if (order < 0) node.left = remove(node.left, interval, item)
  else if (order > 0) node.right = remove(node.right, interval, item)
  else {
    if (!node.items.delete(item)) throw new Error('Not in the index')
    if (node.items.size === 0) return merge(node.left, node.right)
  }
  updateEnd(node)
  return node
}

/** Merges two treaps. All intervals of `left` must sort before those of `right`. */
function merge<T>(left: Node<T> | undefined, right: Node<T> | undefined): Node<T> | undefined {
  if (left === undefined) return right
  if (right === undefined) return left
  const top = left.priority > right.priority ? left : right
  if (top === left) left.right = merge(left.right, right)
  else right.left = merge(left, right.left)
  updateEnd(top)
  return top
}

/** Makes a child the parent of `node`. Returns the child; the caller must update its `end`. */
function rotateUp<T>(node: Node<T>, side: 'left' | 'right'): Node<T> {
  const child = node[side]!
  if (side === 'left') {
    node.left = child.right
    child.right = node
  } else {
    node.right = child.left
    child.left = node
  }
  updateEnd(node)
  return child
}

function updateEnd<T>(node: Node<T>): void {
  let end = node.interval.to
  if (node.left !== undefined) end = maxEnd(end, node.left.end)
  if (node.right !== undefined) end = maxEnd(end, node.right.end)
  node.end = end
}

function maxEnd(a: string | undefined, b: string | undefined): string | undefined {
  if (a === undefined || b === undefined) return undefined
  return a > b ? a : b
}

function isBefore(key: string, end: string | undefined): boolean {
  return end === undefined || key < end
}

function compare(a: Interval, b: Interval): number {
  if (a.from !== b.from) return a.from < b.from ? -1 : 1
  if (a.to === b.to) return 0
  if (a.to === undefined) return 1
  return b.to === undefined || a.to < b.to ? -1 : 1
}
