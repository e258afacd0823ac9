/** Translates keys between a namespace and the store, like etcd's `clientv3/namespace`. */

import { ConclaveError, invalidArgument } from '../errors.js'
import { type Bytes, describeKey, toBytes } from '../kv/bytes.js'
import { isUnbounded, prefixEnd } from '../kv/range.js'
import type { KeyValue } from '../wire/generated/kv.js'

/** Request with a key and an optional range end. */
interface KeyedRequest {
  key?: Uint8Array
  rangeEnd?: Uint8Array
}

/**
 * Prefix of a namespace.
 *
 * | in the namespace | in the store |
 * | --- | --- |
 * | key `k` | key `<prefix>k` |
 * | range from `a` to `b` | from `<prefix>a` to `<prefix>b` |
 * | range from `a` without an upper bound (`\0`) | from `<prefix>a` to the end of the namespace |
 */
export class KeyPrefix {
  readonly bytes: Uint8Array
  /** First key after the namespace; `\0` if there is none. */
  readonly #end: Uint8Array

  /** @throws {ConclaveError} `invalid-argument`: the prefix is empty. */
  constructor(prefix: Bytes) {
    const bytes = toBytes(prefix, 'prefix of a namespace')
    // An empty prefix usually comes from a variable that is not set.
    if (bytes.length === 0) throw invalidArgument('The prefix of a namespace must not be empty.')
    this.bytes = Uint8Array.from(bytes)
    this.#end = prefixEnd(this.bytes)
  }

  /** Adds the prefix to a key. */
  addPrefix(inside: Uint8Array): Uint8Array {
    const outside = new Uint8Array(this.bytes.length + inside.length)
    outside.set(this.bytes)
    outside.set(inside, this.bytes.length)
    return outside
  }

  /** Returns a copy of a request with a prefixed key. */
  prefixKey<T extends KeyedRequest>(request: T): T {
    const { key } = request
    if (key === undefined || key.length === 0) throw invalidArgument('The key must not be empty.')
    // Assigned after the copy, because a spread is slow if other properties follow it.
    const outside = { ...request }
    outside.key = this.addPrefix(key)
    return outside
  }

  /** Returns a copy of a request with a prefixed range. */
  prefixRange<T extends KeyedRequest>(request: T): T {
    const { rangeEnd } = request
    const outside = this.prefixKey(request)
    if (rangeEnd !== undefined && rangeEnd.length > 0)
      outside.rangeEnd = this.#prefixRangeEnd(rangeEnd)
    return outside
  }

  /** Whether a key in the store belongs to the namespace. */
  isPrefixOf(outside: Uint8Array): boolean {
    const { bytes } = this
    if (outside.length < bytes.length) return false
    for (let i = 0; i < bytes.length; i++) if (outside[i] !== bytes[i]) return false
    return true
  }

  /** Removes the prefix from a key. */
  removePrefix(outside: Uint8Array): Uint8Array {
    if (!this.isPrefixOf(outside))
      throw new ConclaveError(
        'internal',
        `The server returned key ${describeKey(outside)}, which is outside the namespace.`,
      )
    return outside.subarray(this.bytes.length)
  }

  /** Removes the prefix from a received key-value pair, in place. */
  stripKeyValue(kv: KeyValue | undefined): void {
    if (kv !== undefined) kv.key = this.removePrefix(kv.key)
  }

  #prefixRangeEnd(end: Uint8Array): Uint8Array {
    return isUnbounded(end) ? this.#end : this.addPrefix(end)
  }
}
