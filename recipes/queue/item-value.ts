/** Encodes and decodes the values of items with the program's codec, which may misbehave. */

import { types } from 'node:util'
import { ConclaveError, type KeyValue, type ValueCodec } from '../../client/index.js'
import {
  checkWellFormed,
  describeValue,
  encodeValue,
  invalidArgument,
} from '../../client/internal.js'

/** Upper bound on the size of a value, in bytes. etcd accepts requests of up to 1.5 MiB. */
export const VALUE_BYTES_MAX = 1024 * 1024

/** The half of a codec that consumers need. */
export type Decoder<T> = Pick<ValueCodec<T, never>, 'decode'>

/** @throws {ConclaveError} `invalid-argument`, `request-too-large`. */
export function encodeItemValue<In>(codec: Pick<ValueCodec<unknown, In>, 'encode'>, value: In) {
  const encoded = encodeValue(codec, value)
  if (typeof encoded !== 'string' && !types.isUint8Array(encoded)) {
    ignoreRejection(encoded)
    throw invalidArgument(
      `The codec must encode a value as a string or a Uint8Array, not ${describeValue(encoded)}.`,
    )
  }
  if (typeof encoded === 'string') checkWellFormed(encoded, 'value')
  const bytes = Buffer.byteLength(encoded)
  if (bytes <= VALUE_BYTES_MAX) return { encoded, bytes }
  const text = `The value has ${bytes} bytes; the limit is ${VALUE_BYTES_MAX}. Store the data elsewhere and enqueue its location.`
  throw new ConclaveError('request-too-large', text)
}

/** Decodes a value. Returns undefined if it was deleted or the codec rejects it. */
export function tryDecodeItemValue<T>(codec: Decoder<T>, kv: KeyValue | undefined): T | undefined {
  try {
    return kv?.decode(codec)
  } catch {
    return undefined
  }
}

/** Keeps a promise that a callback has returned from ending the process if it rejects. */
export function ignoreRejection(result: unknown): void {
  if (types.isPromise(result)) result.catch(() => {})
}
