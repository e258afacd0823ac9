/**
 * Lets copies of this package work together. A program loads two if it has both `conclave` and
 * `conclave-client`, or both the ES modules and the CommonJS build.
 */

import { readProperty } from './thrown-value.js'

/**
 * Makes `instanceof` of these classes true for instances from any copy. Their subclasses match only
 * their own instances, unless they are passed here too.
 *
 * Code that gets such an instance must not use its `#private` members.
 *
 * @param classes by a name that never changes.
 */
export function recognizeCopies(classes: Readonly<Record<string, { prototype: object }>>): void {
  for (const [name, type] of Object.entries(classes)) {
    const brand = Symbol.for(`conclave.${name}`)
    Object.defineProperty(type.prototype, brand, { value: true })
    Object.defineProperty(type, Symbol.hasInstance, {
      value(this: unknown, value: unknown): boolean {
        if (this === type) return readProperty(value, brand) === true
        return Function.prototype[Symbol.hasInstance].call(this, value)
      },
    })
  }
}

/** Returns the value that the first copy has passed with this name, which never changes. */
export function shareWithCopies<T>(name: string, value: T): T {
  const shared = globalThis as Record<symbol, T>
  const key = Symbol.for(`conclave.${name}`)
  shared[key] ??= value
  return shared[key]
}
