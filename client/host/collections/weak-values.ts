/** A map that does not keep its values alive. */

/** Keeps each entry for as long as something else refers to its value. */
export class WeakValues<Value extends object> {
  readonly #references = new Map<string, WeakRef<Value>>()
  readonly #collected = new FinalizationRegistry<string>((key) => {
    // The key may have a new value by now.
    if (this.#references.get(key)?.deref() === undefined) this.#references.delete(key)
  })

  /** Returns the value of a key. Calls `create` if it has none. */
  getOrCreate(key: string, create: () => Value): Value {
    let value = this.#references.get(key)?.deref()
    if (value === undefined) {
      value = create()
      this.#references.set(key, new WeakRef(value))
      this.#collected.register(value, key)
    }
    return value
  }
}
