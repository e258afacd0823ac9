/** Ranges of keys, and their wire form (key, range_end). */

import { describeValue } from '../describe-value.js'
import { invalidArgument } from '../errors.js'
import { type Bytes, describeKey, toBytes, toKey } from './bytes.js'

/** Range of keys. */
export type Range =
  | { readonly prefix: Bytes }
  | { readonly from: Bytes; readonly to: Bytes }
  | { readonly fromKey: Bytes }
  | { readonly all: true }

/** Range in the form that etcd requests use. */
export interface WireRange {
  readonly key: Uint8Array
  /** Empty for a single key; `\0` if the range has no upper bound. */
  readonly rangeEnd: Uint8Array
}

/** Fields of a range. Each range has exactly one of them, or `from` and `to`. */
const RANGE_FIELDS: readonly string[] = ['prefix', 'from', 'to', 'fromKey', 'all']

const EMPTY_BYTES: Uint8Array = new Uint8Array(0)
const ZERO_BYTE: Uint8Array = new Uint8Array(1)

/**
 * Converts a key or a range to wire form.
 *
 * | range | key | range_end |
 * | --- | --- | --- |
 * | `'a'` (one key) | `a` | empty |
 * | `{ prefix: 'a' }` | `a` | `b`: drops trailing 0xff bytes, then increments the last byte |
 * | `{ prefix: '' }`, `{ all: true }` | `\0` | `\0` |
 * | `{ from: 'a', to: 'b' }` | `a` | `b`, exclusive; `\0` for no upper bound |
 * | `{ fromKey: 'a' }` | `a` | `\0` for no upper bound |
 */
export function toRange(range: Bytes | Range): WireRange {
  if (typeof range === 'string' || range instanceof Uint8Array)
    return { key: toKey(range), rangeEnd: EMPTY_BYTES }
  if (typeof range !== 'object' || range === null) throw invalidRange(range)
  if (hasExtraFields(range)) throw invalidRange(range)
  if ('prefix' in range) return toPrefixRange(toBytes(range.prefix, 'prefix'))
  if ('fromKey' in range) return { key: toKey(range.fromKey), rangeEnd: ZERO_BYTE }
  if ('all' in range && range.all === true) return { key: ZERO_BYTE, rangeEnd: ZERO_BYTE }
  if ('from' in range && 'to' in range) return toBoundedRange(toKey(range.from), toKey(range.to))
  throw invalidRange(range)
}

/**
 * Whether a range has more fields than it needs, such as `{ fromKey, end }`. If one were ignored,
 * the range could be larger than intended, and a delete could remove too many keys.
 */
function hasExtraFields(range: object): boolean {
  const hasBound = 'from' in range || 'to' in range
  if (+hasBound + +('prefix' in range) + +('fromKey' in range) + +('all' in range) > 1) return true
  for (const name of Object.keys(range))
    if (!RANGE_FIELDS.includes(name) && Reflect.get(range, name) !== undefined) return true
  return false
}

/** Converts a range to wire form. A string or byte array is a key prefix. */
export function toRangeOrPrefix(range: Bytes | Range): WireRange {
  const isPrefix = typeof range === 'string' || range instanceof Uint8Array
  return toRange(isPrefix ? { prefix: range } : range)
}

function toPrefixRange(prefix: Uint8Array): WireRange {
  if (prefix.length === 0) return { key: ZERO_BYTE, rangeEnd: ZERO_BYTE }
  return { key: prefix, rangeEnd: prefixEnd(prefix) }
}

/**
 * Returns the upper bound of the keys with this prefix, for the field `to` of a range. It is `\0`,
 * which means no upper bound, if the prefix is empty or has only 0xff bytes.
 *
 * @example
 * const key = new TextEncoder().encode('config/')
 * const { kvs } = await client.kv.getAll({ from: key, to: prefixEnd(key) })
 */
export function prefixEnd(prefix: Uint8Array): Uint8Array {
  if (!(prefix instanceof Uint8Array))
    throw invalidArgument(`The prefix must be a Uint8Array, not ${describeValue(prefix)}.`)
  let length = prefix.length
  while (length > 0 && prefix[length - 1] === 0xff) length--
  if (length === 0) return ZERO_BYTE
  const end = new Uint8Array(length)
  for (let at = 0; at < length; at++) end[at] = prefix[at]!
  end[length - 1]! += 1
  return end
}

/** Whether a range with this end includes all keys from its first one on. */
export function isUnbounded(rangeEnd: Uint8Array | undefined): boolean {
  return rangeEnd?.length === 1 && rangeEnd[0] === 0
}

function toBoundedRange(key: Uint8Array, rangeEnd: Uint8Array): WireRange {
  if (!isUnbounded(rangeEnd) && Buffer.compare(key, rangeEnd) >= 0)
    throw invalidArgument(
      `The range must end after its first key, but ${describeKey(rangeEnd)} does not come after ${describeKey(key)}.`,
    )
  return { key, rangeEnd }
}

function invalidRange(range: unknown) {
  return invalidArgument(
    `The range must be a key, { prefix }, { from, to }, { fromKey } or { all: true }, not ${describeRange(range)}.`,
  )
}

/**
 * Describes a range for an error message. For an object, only the names of its fields are shown,
 * since the values may be large.
 */
export function describeRange(range: unknown): string {
  const isPlain = typeof range === 'object' && range !== null && !Array.isArray(range)
  if (!isPlain || range instanceof Uint8Array) return describeValue(range)
  const names = Object.keys(range)
  return names.length === 0 ? '{}' : `{ ${names.join(', ')} }`
}
