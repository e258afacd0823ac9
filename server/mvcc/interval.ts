/**
 * Intervals of keys.
 *
 * etcd's pair `key, range_end` has four meanings. {@link toInterval} converts it to a
 * half-open interval, which all other code uses.
 */

import { allocate } from '../../client/wire/allocate.js'
import { readKey, writeKey } from '../host/database/key.js'

/** A half-open interval `[from, to)` of latin1 keys. */
export interface Interval {
  readonly from: string
  /** The first key after the interval; undefined if it is open-ended. */
  readonly to: string | undefined
}

/** A class, so that {@link isPoint} need not compare the keys. */
class PointInterval implements Interval {
  readonly to: string

  constructor(readonly from: string) {
    this.to = `${from}\0`
  }
}

/** Returns the interval of a single key. */
export function toPointInterval(key: string): Interval {
  return new PointInterval(key)
}

/** Converts a key to a latin1 string: one character per byte, in the same order. */
export function decodeKey(bytes: Uint8Array): string {
  return readKey(bytes, 0, bytes.length)
}

/** Converts a latin1 key to bytes. */
export function encodeKey(key: string): Uint8Array {
  const bytes = allocate(key.length)
  writeKey(bytes, 0, key)
  return bytes
}

/**
 * Converts etcd's `key, range_end`: an empty `rangeEnd` means the key alone, `"\0"` means all keys
 * from `key` on, and anything else is the first key after the interval. If `key >= rangeEnd`, the
 * interval is empty.
 */
export function toInterval(key: Uint8Array, rangeEnd: Uint8Array): Interval {
  const from = decodeKey(key)
  if (rangeEnd.length === 0) return toPointInterval(from)
  if (rangeEnd.length === 1 && rangeEnd[0] === 0) return { from, to: undefined }
  return { from, to: decodeKey(rangeEnd) }
}

/** Whether the interval contains the key. */
export function contains(interval: Interval, key: string): boolean {
  return key >= interval.from && (interval.to === undefined || key < interval.to)
}

/** Whether the interval contains a single key. */
export function isPoint(interval: Interval): boolean {
  if (interval instanceof PointInterval) return true
  const { from, to } = interval
  return to !== undefined && to.length === from.length + 1 && to === `${from}\0`
}
