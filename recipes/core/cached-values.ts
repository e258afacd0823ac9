/**
 * Keeps a caller's changes out of the values that recipes cache.
 *
 * Callers get a copy, and the same one until a caller changes it. Freezing would make programs
 * throw that change a value before they write it, and a new copy for each call would defeat
 * comparisons by identity.
 */

import { isDeepStrictEqual, types } from 'node:util'

/** A copy with more entries than this is not checked for changes, so that reads stay fast. */
const CHECKED_ENTRIES_MAX = 1_000
/** Objects below this depth are not copied. */
const DEPTH_MAX = 100

const copies = new WeakMap<object, { readonly copy: unknown; readonly isChecked: boolean }>()

/** Returns the callers' copy of a cached value; see {@link copyData}. */
export function getSharedCopy<T>(value: T): T {
  if (!isObject(value)) return value
  const known = copies.get(value)
  if (known !== undefined && (!known.isChecked || isSame(value, known.copy))) return known.copy as T
  const walk = new Copier()
  const copy = walk.copy(value)
  copies.set(value, { copy, isChecked: walk.entries <= CHECKED_ENTRIES_MAX })
  return copy as T
}

/** Copies plain objects, arrays, maps, sets, dates and bytes. Other objects are shared. */
export function copyData<T>(value: T): T {
  return new Copier().copy(value) as T
}

class Copier {
  entries = 0
  readonly #ancestors = new Set<object>()

  copy(value: unknown): unknown {
    this.entries++
    const ancestors = this.#ancestors
    if (!isObject(value) || ancestors.has(value) || ancestors.size >= DEPTH_MAX) return value
    ancestors.add(value)
    const copy = this.#copyObject(value)
    ancestors.delete(value)
    return copy
  }

  #copyObject(value: object): unknown {
    if (types.isUint8Array(value)) return Uint8Array.prototype.slice.call(value)
    const prototype = Object.getPrototypeOf(value)
    if (isPlain(value)) {
      const fields = Object.getOwnPropertyDescriptors(value)
      for (const field of Object.values(fields)) {
        if (!('value' in field)) return value
        Object.assign(field, { value: this.copy(field.value), writable: true, configurable: true })
      }
      return Object.create(prototype, fields)
    }
    // A subclass may have state that a copy would lack.
    if (!isPlain(prototype)) return value
    if (Array.isArray(value)) return value.map((one) => this.copy(one))
    if (types.isDate(value)) return Reflect.construct(value.constructor, [value])
    if (types.isMap(value)) return new Map([...value].map(([key, one]) => [key, this.copy(one)]))
    if (!types.isSet(value)) return value
    this.entries += value.size
    return new Set(value)
  }
}

function isSame(value: unknown, copy: unknown): boolean {
  if (Object.is(value, copy)) return true
  if (!isObject(value) || !isObject(copy)) return false
  if (Array.isArray(value))
    return (
      Array.isArray(copy) &&
      value.length === copy.length &&
      value.every((one, i) => isSame(one, copy[i]))
    )
  if (!isPlain(value)) return isDeepStrictEqual(value, copy)
  const names = Object.keys(value)
  if (!isPlain(copy) || names.length !== Object.keys(copy).length) return false
  return names.every((name) => isSame(Reflect.get(value, name), Reflect.get(copy, name)))
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null
}

/** Also true for an object literal from another realm, as under Jest. */
function isPlain(value: object): boolean {
  const prototype = Object.getPrototypeOf(value)
  return prototype === null || Object.getPrototypeOf(prototype) === null
}
