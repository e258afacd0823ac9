/** Encodes and decodes the values of items with the program's codec, which may misbehave. */

import { isUtf8 } from 'node:buffer'
import { types } from 'node:util'
import { ConclaveError, type ValueCodec } from '../../../client/index.js'
import {
  checkWellFormed,
  decodeValue,
  describeValue,
  encodeValue,
  invalidArgument,
} from '../../../client/internal.js'
import type { InlineValue } from './records.js'

/** Upper bound on the size of a value, in bytes. etcd accepts requests of up to 1.5 MiB. */
export const VALUE_BYTES_MAX = 1024 * 1024

/**
 * Upper bound on a value in the record of its item, which is copied with each move, in bytes. A
 * value in the record saves a key and a read; a larger one is cheaper to write only once.
 */
export const INLINE_BYTES_MAX = 512

/** A value that is ready to be stored. */
export interface EncodedValue {
  /** The fields of the item's record. */
  readonly fields: InlineValue & { readonly bytes: number }
  /** The value, if it needs a key of its own. */
  readonly large: Uint8Array | string | undefined
}

/** The half of a codec that consumers need. */
export type Decoder<T> = Pick<ValueCodec<T, never>, 'decode'>

/** @throws {ConclaveError} `invalid-argument`, `request-too-large`. */
export function encodeItemValue<In>(
  codec: Pick<ValueCodec<unknown, In>, 'encode'>,
  value: In,
): EncodedValue {
  const encoded = encodeValue(codec, value)
  if (typeof encoded !== 'string' && !types.isUint8Array(encoded)) {
    ignoreRejection(encoded)
    throw invalidArgument(
      `The codec must encode a value as a string or a Uint8Array, not ${describeValue(encoded)}.`,
    )
  }
  if (typeof encoded === 'string') checkWellFormed(encoded, 'value')
  const bytes = Buffer.byteLength(encoded)
  if (bytes <= INLINE_BYTES_MAX)
    return { fields: { bytes, ...toInlineValue(encoded) }, large: undefined }
  if (bytes <= VALUE_BYTES_MAX)
    return { fields: { bytes, text: undefined, base64: undefined }, large: encoded }
  const text = `The value has ${bytes} bytes; the limit is ${VALUE_BYTES_MAX}. Store the data elsewhere and enqueue its location.`
  throw new ConclaveError('request-too-large', text)
}

/** Returns the fields that store a value in a record. */
export function toInlineValue(value: Uint8Array | string): InlineValue {
  if (typeof value === 'string') return { text: value, base64: undefined }
  if (isUtf8(value)) return { text: Buffer.from(value).toString(), base64: undefined }
  return { text: undefined, base64: Buffer.from(value).toString('base64') }
}

/** Whether a record contains its value. */
export function hasInlineValue({ text, base64 }: InlineValue): boolean {
  return typeof text === 'string' || typeof base64 === 'string'
}

/** Returns the value that a record contains. */
export function readInlineValue({ text, base64 }: InlineValue): Uint8Array | undefined {
  if (typeof text === 'string') return Buffer.from(text)
  return typeof base64 === 'string' ? Buffer.from(base64, 'base64') : undefined
}

/** Decodes a value. @throws {ConclaveError} `invalid-value`, which names the key. */
export function decodeItemValue<T>(codec: Decoder<T>, value: Uint8Array, key: string): T {
  return decodeValue(codec, value, Buffer.from(key))
}

/** Decodes a value. Returns undefined if it was deleted or the codec rejects it. */
export function tryDecodeItemValue<T>(
  codec: Decoder<T>,
  value: Uint8Array | undefined,
  key: string,
): T | undefined {
  try {
    return value && decodeItemValue(codec, value, key)
  } catch {
    return undefined
  }
}

/** Keeps a promise that a callback has returned from ending the process if it rejects. */
export function ignoreRejection(result: unknown): void {
  if (types.isPromise(result)) result.catch(() => {})
}
