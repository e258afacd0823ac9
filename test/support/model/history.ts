/** Types for the history of a store. Keys are latin1 strings, so `<` compares them like bytes. */

import type { EventType, KeyValue } from '../../../client/wire/generated/kv.js'

/** A key with its value. */
export interface Kv {
  readonly key: string
  readonly createRevision: number
  readonly modRevision: number
  readonly version: number
  readonly value: Uint8Array
  readonly lease: bigint
}

/** A change to one key. For a deletion, `kv` has only the key and the revision. */
export interface Change {
  readonly type: EventType
  readonly kv: Kv
  /** The previous version, or undefined for a creation. */
  readonly prev: Kv | undefined
}

/** Converts bytes to a latin1 string. */
export function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('latin1')
}

/**
 * Whether etcd's `[key, range_end)` contains `candidate`. An empty end selects the single key, and
 * `\0` all keys at or after `key`.
 */
export function covers(key: string, rangeEnd: string, candidate: string): boolean {
  if (rangeEnd === '') return candidate === key
  if (rangeEnd === '\0') return candidate >= key
  return candidate >= key && candidate < rangeEnd
}

/** Converts a key with its value to the wire format. */
export function toWireKv(kv: Kv): KeyValue {
  return { ...kv, key: Uint8Array.from(Buffer.from(kv.key, 'latin1')) }
}
