/** The key-value pairs that the client returns. */

import { recognizeCopies } from '../copies.js'
import { ConclaveError } from '../errors.js'
import { messageOf } from '../thrown-value.js'
import type { KeyValue as WireKeyValue } from '../wire/generated/kv.js'
import { describeKey, toText } from './bytes.js'
import { decodeValue, type ValueCodec } from './value-codec.js'

/**
 * Key-value pair at one revision. Do not modify its bytes.
 *
 * @example
 * const kv: KeyValue | null = await client.kv.get('config/limits')
 * if (kv !== null) console.log(kv.keyString, kv.json(), kv.modRevision, kv.version)
 */
export class KeyValue {
  readonly key: Uint8Array
  readonly value: Uint8Array
  /** Revision of the put that created the key. */
  readonly createRevision: number
  /** Revision of the last put. */
  readonly modRevision: number
  /** Number of puts since the key was created; 1 after creation. */
  readonly version: number
  /** Lease that the key is attached to; 0n for none. */
  readonly lease: bigint

  constructor(kv: WireKeyValue) {
    this.key = kv.key
    this.value = kv.value
    this.createRevision = kv.createRevision
    this.modRevision = kv.modRevision
    this.version = kv.version
    this.lease = kv.lease
  }

  /** The key as UTF-8. */
  get keyString(): string {
    return toText(this.key)
  }

  /** The value as UTF-8. */
  text(): string {
    return toText(this.value)
  }

  /**
   * Parses the value as JSON.
   *
   * @throws {ConclaveError} `invalid-value`.
   */
  json<T = unknown>(): T {
    try {
      return JSON.parse(this.text()) as T
    } catch (cause) {
      const message = `The value of the key ${describeKey(this.key)} is not JSON: ${messageOf(cause)}`
      throw new ConclaveError('invalid-value', message, { cause })
    }
  }

  /**
   * Decodes the value with a codec.
   *
   * @throws {ConclaveError} `invalid-value`, with the key in the message.
   */
  decode<T>(codec: Pick<ValueCodec<T, never>, 'decode'>): T {
    return decodeValue(codec, this.value, this.key)
  }

  /**
   * Returns the form for `JSON.stringify`: key and value as text, or as `keyBase64` and
   * `valueBase64` if they are not UTF-8, and the lease as a decimal string.
   */
  toJSON(): Record<string, unknown> {
    const { createRevision, modRevision, version, lease } = this
    const contents = { ...toJsonText('key', this.key), ...toJsonText('value', this.value) }
    return { ...contents, createRevision, modRevision, version, lease: lease.toString() }
  }

  /** Returns the form for `console.log`. */
  [Symbol.for('nodejs.util.inspect.custom')](
    _depth: number,
    options: object,
    inspect: (value: unknown, options: object) => string,
  ): string {
    return `KeyValue ${inspect({ ...this.toJSON(), lease: this.lease }, options)}`
  }
}
recognizeCopies({ KeyValue })

/** Returns UTF-8 as text, and other bytes as base64. */
function toJsonText(name: string, bytes: Uint8Array): Record<string, string> {
  const text = toText(bytes)
  const isText = Buffer.from(text).equals(bytes)
  return isText ? { [name]: text } : { [`${name}Base64`]: Buffer.from(bytes).toString('base64') }
}

/** Converts an optional key-value pair from a response. */
export function toKeyValue(kv: WireKeyValue | undefined): KeyValue | null {
  return kv === undefined ? null : new KeyValue(kv)
}

/** Converts the key-value pairs from a response. */
export function toKeyValues(kvs: readonly WireKeyValue[]): KeyValue[] {
  return kvs.map((kv) => new KeyValue(kv))
}
