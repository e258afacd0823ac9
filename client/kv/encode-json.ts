/** Converts a user's value to JSON, and refuses one whose contents would be lost on the way. */

import { types } from 'node:util'
import { describeValue } from '../describe-value.js'
import { invalidArgument } from '../errors.js'

/** A part of a value that JSON would lose, and the keys that lead to it. */
interface Loss {
  readonly what: string
  readonly path: (string | number)[]
}

/** Objects that lose their contents even if they also have fields. */
const CONTAINERS = new Set(['Set', 'Map', 'Promise', 'Error'])

/**
 * Returns the JSON text of a value.
 *
 * @param name the start of the path in an error.
 * @throws {ConclaveError} `invalid-argument`: the value has no JSON form, or contains a number that
 *   is not finite, an invalid `Date`, or an object whose contents are not fields, such as a `Set`,
 *   a promise, or an instance of a class that would be stored as `{}`.
 * @throws {TypeError} the value contains a bigint or a circular reference.
 */
export function encodeJson(value: unknown, name = 'value'): string {
  const text: string | undefined = JSON.stringify(value)
  if (text === undefined)
    throw invalidArgument(`JSON cannot represent the value ${describeValue(value)}.`)
  // A replacer function would make JSON.stringify several times slower.
  const loss = findLoss(value, '')
  if (loss === undefined) return text
  const path = loss.path.map((key) => (typeof key === 'number' ? `[${key}]` : `.${key}`)).join('')
  throw invalidArgument(
    `JSON would lose the ${loss.what} at ${name}${path}. Convert it to an array, a plain object or a string.`,
  )
}

function findLoss(value: unknown, key: string | number): Loss | undefined {
  if (typeof value === 'object' && value !== null) return findLossIn(value, key)
  return typeof value === 'number' && !Number.isFinite(value)
    ? { what: `number ${value}`, path: [] }
    : undefined
}

/** @param key undefined for the result of a `toJSON`, which JSON does not convert again. */
function findLossIn(value: object, key?: string | number): Loss | undefined {
  const { toJSON } = value as { toJSON?: unknown }
  if (typeof toJSON === 'function' && key !== undefined) {
    if (types.isDate(value))
      return Number.isNaN(value.getTime()) ? { what: 'invalid Date', path: [] } : undefined
    if (ArrayBuffer.isView(value)) return undefined
    const form: unknown = toJSON.call(value, String(key))
    return typeof form === 'object' && form !== null ? findLossIn(form) : findLoss(form, key)
  }
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) {
      const loss = Number.isFinite(value[i]) ? undefined : findLoss(value[i], i)
      if (loss !== undefined) return prependKey(i, loss)
    }
    return undefined
  }
  for (const name in value) {
    // biome-ignore lint/suspicious/noPrototypeBuiltins: in this loop, V8 optimizes only this form.
    if (!Object.prototype.hasOwnProperty.call(value, name)) continue
    const loss = findLoss((value as Record<string, unknown>)[name], name)
    if (loss !== undefined) return prependKey(name, loss)
  }
  // A built-in object such as `Math` has the constructor `Object` too.
  const isPlain = value.constructor === Object && !(Symbol.toStringTag in value)
  return isPlain ? undefined : findHiddenContents(value)
}

function prependKey(key: string | number, { what, path }: Loss): Loss {
  return { what, path: [key, ...path] }
}

/** Whether JSON would lose the contents of an object, and a deep comparison may not see them either. */
export function hidesContents(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false
  if (types.isSet(value) || types.isMap(value)) return [...value].flat().some(hidesContents)
  return !types.isRegExp(value) && findHiddenContents(value) !== undefined
}

/** Built-in objects have a tag of their own, in any realm. Instances of classes have none. */
function findHiddenContents(value: object): Loss | undefined {
  if (types.isTypedArray(value)) return undefined
  if (types.isBoxedPrimitive(value)) return findLoss(value.valueOf(), '')
  const tag = Object.prototype.toString.call(value).slice('[object '.length, -1)
  const what = tag === 'Object' ? describeInstance(value) : tag
  if (what === undefined) return undefined
  return CONTAINERS.has(tag) || !Object.values(value).some(isWritten)
    ? { what, path: [] }
    : undefined
}

/** Returns undefined for a plain object of any realm, and for one whose prototype is mere data. */
function describeInstance(value: object): string | undefined {
  const prototype = Object.getPrototypeOf(value)
  if (prototype === null || Object.getPrototypeOf(prototype) === null) return undefined
  if (!Object.hasOwn(prototype, 'constructor')) return undefined
  return `instance of ${prototype.constructor?.name || 'a class'}`
}

/** Whether JSON writes a field with this value. */
function isWritten(field: unknown): boolean {
  return field !== undefined && typeof field !== 'function' && typeof field !== 'symbol'
}
