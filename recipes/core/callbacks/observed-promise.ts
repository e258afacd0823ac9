/** A promise that reports when code starts to wait for it. Until then, no code can be awaiting it. */

/** `await` and the static methods of `Promise` call the `then` of a subclass, unlike that of a promise. */
export class ObservedPromise<T> extends Promise<T> {
  #onWait: (() => void) | undefined

  static override get [Symbol.species]() {
    return Promise
  }

  /** Returns a promise that settles like `source`, and calls `onWait` when code waits for its value. */
  static of<T>(source: Promise<T>, onWait: () => void): Promise<T> {
    const promise = new ObservedPromise<T>((resolve, reject) => source.then(resolve, reject))
    promise.#onWait = onWait
    return promise
  }

  // biome-ignore lint/suspicious/noThenProperty: this class is a promise.
  override then<A = T, B = never>(
    onValue?: ((value: T) => A | PromiseLike<A>) | null,
    onError?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    const next = super.then(onValue, onError)
    // A `catch` only passes the value on.
    if (typeof onValue !== 'function') return ObservedPromise.of(next, () => this.#onWait?.())
    this.#onWait?.()
    this.#onWait = undefined
    return next
  }
}
