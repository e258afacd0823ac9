/**
 * Encodes a value that a caller has read, changed and wants to write back. A schema may leave out
 * or convert fields when it decodes, so only the caller's changes are applied to the stored JSON.
 */

import { isDeepStrictEqual, types } from 'node:util'
import { ConclaveError } from '../errors.js'
import { type Bytes, describeKey, toBytes, toText } from './bytes.js'
import { applyJsonChange, findRoundedNumber } from './json-change.js'
import { decodeValue, encodeJsonValue, encodeValue, type ValueCodec } from './value-codec.js'

const LENIENT_JSON = { encode: (value: unknown) => JSON.stringify(value) ?? encodeJsonValue(value) }

/**
 * Returns the bytes that differ from `stored` only where `value` differs from what `stored` decodes
 * to. A value that is not JSON, or whose codec is async, is encoded as a whole.
 *
 * @param stored undefined if the key does not exist.
 * @throws {ConclaveError} `invalid-value`: no such bytes decode to `value`; `invalid-argument`.
 */
export function encodeChange<In>(
  codec: ValueCodec<unknown, In>,
  key: Uint8Array,
  stored: Uint8Array | undefined,
  value: In,
): Bytes {
  // A schema may have made a `Set` of a stored array, which is not lost while it stays unchanged.
  const isJson = stored !== undefined && codec.encode === encodeJsonValue
  const lenient = isJson ? LENIENT_JSON : codec
  const encoded = encodeValue(lenient, value)
  const after = parseJson(encoded)
  if (after === undefined) return encoded
  const decode = (bytes: Bytes) => decodeValue(codec, toBytes(bytes, 'value'), key)
  const encode = (decoded: unknown) => attempt(() => asText(lenient.encode(decoded as In))) ?? ''
  const refuse = (reason: string) =>
    new ConclaveError(
      'invalid-value',
      `Could not change the key ${describeKey(key)}: ${reason}. Nothing was written. Change it through a codec without the schema, or replace the whole value.`,
    )

  const read = stored && attempt(() => decode(stored))
  if (types.isPromise(read)) return encoded
  const [storedText, readText] = read === undefined ? ['', ''] : [toText(stored!), encode(read)]
  const before = parseJson(readText)
  const merged =
    storedText === readText ? after : applyJsonChange(parseJson(storedText), before, after, refuse)
  const bytes = isDeepStrictEqual(merged, after) ? encoded : JSON.stringify(merged)
  const rounded = storedText !== readText && findRoundedNumber(storedText, asText(bytes))
  if (rounded) throw refuse(`JavaScript would round its number ${rounded}`)

  const result = decode(bytes)
  if (types.isPromise(result) || isDeepStrictEqual(result, value)) return bytes
  if (isJson) encodeJsonValue(value)
  // Then `value` must be the schema's input, and must not pass for its output, as milliseconds
  // do if the schema converts seconds.
  const asInput = attempt(() => decode(encoded))
  const again = attempt(() =>
    decode(JSON.stringify(applyJsonChange(merged, before, parseJson(encode(result)), refuse))),
  )
  if (isDeepStrictEqual(result, asInput) && isDeepStrictEqual(result, again ?? result)) return bytes
  throw refuse('its schema converts a changed field, so the new value would not be read back')
}

function parseJson(bytes: Bytes): unknown {
  return attempt(() => JSON.parse(asText(bytes)))
}

function asText(bytes: Bytes): string {
  return typeof bytes === 'string' ? bytes : toText(bytes)
}

/** Returns undefined if the function throws. */
function attempt<T>(run: () => T): T | undefined {
  try {
    return run()
  } catch {
    return undefined
  }
}
