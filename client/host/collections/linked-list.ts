/**
 * A list for values that come and go with each call, such as listeners. A `Set` would hash each
 * value, and rebuild its table after a few removals.
 */

/** The place of a value in a {@link LinkedList}. */
export class Link<T> {
  readonly value: T
  previous: Link<T> = this
  next: Link<T> = this

  constructor(value: T) {
    this.value = value
  }

  /** Removes the value from its list. Idempotent. */
  remove(): void {
    this.previous.next = this.next
    this.next.previous = this.previous
    this.previous = this
    this.next = this
  }
}

/** Values in the order in which they were added. Adding and removing take constant time. */
export class LinkedList<T> {
  readonly #head = new Link(undefined as T)

  /** The oldest value. Undefined if the list is empty. */
  get first(): T | undefined {
    return this.#head.next.value
  }

  /** Appends a value. */
  add(value: T): Link<T> {
    const link = new Link(value)
    link.previous = this.#head.previous
    link.next = this.#head
    link.previous.next = link
    this.#head.previous = link
    return link
  }

  /** Yields the values, oldest first. The list must not change meanwhile. */
  *[Symbol.iterator](): Generator<T> {
    for (let link = this.#head.next; link !== this.#head; link = link.next) yield link.value
  }

  /** Removes the values one by one, oldest first. Skips those that are removed meanwhile. */
  *drain(): Generator<T> {
    for (let link = this.#head.next; link !== this.#head; link = this.#head.next) {
      link.remove()
      yield link.value
    }
  }
}
