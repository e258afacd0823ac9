/** Converts results for `JSON.stringify`, which does not support bigint. */

const TO_JSON = {
  value(this: object) {
    return Array.isArray(this) ? this.map(toJsonValue) : toJsonObject(this)
  },
}

/**
 * Adds a `toJSON` method that writes bigints as decimal strings. Returns the same object.
 *
 * @example
 * console.log(JSON.stringify(withToJson({ leaseId: 7n })))
 */
export function withToJson<T extends object>(result: T): T {
  return Object.defineProperty(result, 'toJSON', TO_JSON)
}

/** Returns an object's own fields, with bigints as decimal strings. */
export function toJsonObject(result: object): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(result).map(([name, value]) => [name, toJsonValue(value)]),
  )
}

function toJsonValue(value: unknown): unknown {
  if (typeof value === 'bigint') return value.toString()
  if (value instanceof Uint8Array) return Buffer.from(value).toString()
  return Array.isArray(value) ? value.map(toJsonValue) : value
}
