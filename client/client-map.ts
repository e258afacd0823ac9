/** State that all objects of one client share, by name. */

/** A map for each client, which is freed with the client. */
export class ClientMap<Value> {
  readonly #maps = new WeakMap<object, Map<string, Value>>()
  readonly #sizeMax: number

  /** @param sizeMax for a cache: a map with this many values is cleared. Default: no limit. */
  constructor(sizeMax = Number.POSITIVE_INFINITY) {
    this.#sizeMax = sizeMax
  }

  get(client: object, name: string): Value | undefined {
    return this.#maps.get(client)?.get(name)
  }

  /** Whether the client has a value with this name, or else any. */
  has(client: object, name?: string): boolean {
    const map = this.#maps.get(client)
    return map !== undefined && (name === undefined ? map.size > 0 : map.has(name))
  }

  /** Returns the value. */
  set(client: object, name: string, value: Value): Value {
    const map = this.#maps.get(client)
    if (map !== undefined && map.size < this.#sizeMax) map.set(name, value)
    else this.#maps.set(client, new Map([[name, value]]))
    return value
  }

  delete(client: object, name: string): void {
    this.#maps.get(client)?.delete(name)
  }
}
