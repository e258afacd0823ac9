/**
 * Sums up what clients hold on the heap, and finds those that hold the most.
 *
 *     all clients -> user or address -> connection -> stream, waiter or tokens
 *
 * The lower levels keep a leak in one process from affecting the others that have the same user,
 * address or proxy.
 */

/** A client holds the most if it has this share of what the largest one has. */
const LARGEST_SHARE = 0.9

/** A ranking is repeated when its holder's parts have changed by this share of its size. */
const RANKING_CHANGE_SHARE = 1 / 16

/** A node of the tree. Its size is the sum of its parts, if it has any. */
export class Holder<Key = unknown> {
  /** Estimate of the heap in bytes. */
  bytes = 0
  readonly key: Key
  #parent: Holder | undefined
  /** Oldest first. */
  #parts: Map<unknown, Holder> | undefined
  /** Size in bytes from which a part is large. */
  #largeBytes = 0
  /** The large parts at the last ranking, oldest first. */
  #large: Holder[] | undefined
  #changedBytes = 0

  constructor(key: Key) {
    this.key = key
  }

  get parts(): Iterable<Holder> {
    return this.#parts?.values() ?? []
  }

  /** Returns a part, which is created if it does not exist. */
  getPart(key: unknown): Holder {
    return this.#parts?.get(key) ?? new Holder(key).attach(this)
  }

  /** Makes this a part of another holder. */
  attach(parent: Holder): this {
    this.#parent = parent
    parent.#parts ??= new Map()
    parent.#parts.set(this.key, this)
    parent.add(this.bytes)
    return this
  }

  /** Removes this from its holder, and then each holder that has no parts left. */
  detach(): void {
    const parent = this.#parent
    if (parent === undefined) return
    this.#parent = undefined
    parent.#parts!.delete(this.key)
    parent.add(-this.bytes)
    if (parent.#parts!.size === 0) parent.detach()
  }

  /** Changes the size here and in all holders above. */
  add(bytes: number): void {
    for (let holder: Holder | undefined = this; holder; holder = holder.#parent) {
      holder.bytes += bytes
      holder.#changedBytes += Math.abs(bytes)
    }
  }

  /** Whether this is among those that hold the most, on each level. */
  get isLarge(): boolean {
    const parent = this.#parent
    if (parent === undefined) return true
    if (!parent.isLarge) return false
    parent.#rankIfChanged()
    return this.bytes >= parent.#largeBytes
  }

  /** Returns the newest of the large holders on the lowest level. */
  findNewestLarge(): Holder {
    if (!this.#parts?.size) return this
    this.#rankIfChanged()
    for (;;) {
      const part = this.#large!.at(-1)
      if (part === undefined) this.#rank()
      else if (part.#parent === this && part.bytes >= this.#largeBytes)
        return part.findNewestLarge()
      else this.#large!.pop()
    }
  }

  #rankIfChanged(): void {
    if (!this.#large || this.#changedBytes > RANKING_CHANGE_SHARE * this.bytes) this.#rank()
  }

  /**
   * Within a client, a leak may be a few large parts or very many small ones. In both cases, the
   * median byte belongs to the leak, so a part is large from half the size of that byte's part.
   */
  #rank(): void {
    const parts = [...this.parts]
    const sizes = new Float64Array(parts.map(({ bytes }) => bytes)).sort()
    let at = sizes.length - 1
    if (this.#parent === undefined) this.#largeBytes = LARGEST_SHARE * sizes[at]!
    else {
      for (let sum = sizes[at]!; at > 0 && sum < this.bytes / 2;) sum += sizes[--at]!
      this.#largeBytes = sizes[at]! / 2
    }
    this.#large = parts.filter(({ bytes }) => bytes >= this.#largeBytes)
    this.#changedBytes = 0
  }
}
