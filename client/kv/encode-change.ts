/**
 * Encodes a value that a caller has read, changed and wants to write back. Usually that is a plain
 * put. If a schema has left out or converted fields, the changes are applied to the stored JSON.
 */

import { isDeepStrictEqual } from 'node:util'
import { ConclaveError, invalidArgument } from '../errors.js'
import { type Bytes, describeKey, toText } from './bytes.js'
import { hidesContents } from './encode-json.js'
import { parseExactly } from './exact-json.js'
import { applyJsonChange, getField, isContainer } from './json-change.js'
import { decodeValue, encodeValue, isJsonCodec, type ValueCodec } from './value-codec.js'

/**
 * Returns the bytes that a put of `value` would store. Only with `json()` or `json(schema)`, the
 * parts of `stored` that the caller has not seen as they are, and has not changed, stay.
 *
 * @param stored undefined if `value` is a changed default.
 * @throws {ConclaveError} `invalid-value`: the schema rejects the value, or would not read the
 *   change back; `invalid-argument`.
 */
export function encodeChange<In>(
  codec: ValueCodec<unknown, In>,
  key: Uint8Array,
  stored: Uint8Array | undefined,
  value: In,
): Bytes {
  if (!isJsonCodec(codec)) return encodeValue(codec, value)
  const decode = (text: Bytes) => decodeValue(codec, Buffer.from(text), key)
  const read = stored && attempt(() => decode(stored))
  const refuse = (reason: string) =>
    new ConclaveError(
      'invalid-value',
      `Could not change the key ${describeKey(key)}: ${reason}. Nothing was written. Change it through a codec without the schema, or replace the whole value.`,
    )
  const original = stored && read !== undefined ? parseExactly(toText(stored), refuse) : undefined

  const isPut = stored !== undefined && isDeepStrictEqual(read, original?.value)
  const put = isPut ? encodeValue(codec, value) : undefined
  if (put !== undefined && isDeepStrictEqual(decode(put), value)) return put

  const after = attempt(() => toJson(value, true))
  if (after === undefined) {
    const encoded = encodeValue(codec, value)
    decode(encoded)
    return encoded
  }

  const before = attempt(() => toJson(read))
  const merge = (changed: unknown) =>
    JSON.stringify(applyJsonChange(original?.value, before, changed, refuse, original?.restore))
  const text = put ?? merge(after)
  const result = decode(text)
  // Only this lets a `Set` pass that the schema has made of a stored array.
  if (isDeepStrictEqual(result, value)) return text
  const encoded = encodeValue(codec, value)
  const asPut = attempt(() => toJson(decode(encoded)))
  const seen = attempt(() => toJson(result))
  const again = attempt(() => toJson(decode(merge(seen)))) ?? seen
  if (isReadBack([after, seen, asPut, again], asPut !== undefined)) return text
  throw refuse('its schema converts a changed field, so the new value would not be read back')
}

/**
 * Whether each field is read as it was written, or else is clearly the schema's input: it is read
 * as after a put, and stays so if that reading is written back. Milliseconds for a schema that
 * converts seconds would grow each time.
 *
 * @param forms the value as it is written, as it is read, as it would be read after a put, and as
 *   it would be read after a second update.
 */
function isReadBack(forms: unknown[], isPutValid: boolean): boolean {
  const [written, read, asPut, again] = forms
  // The schema may fill in a field, but a deleted one must not come back from what is stored.
  if (written === undefined) return read === undefined || asPut !== undefined || !isPutValid
  const isRead = (form: unknown) => isDeepStrictEqual(read, form)
  if (!isContainer(read) || !isContainer(written))
    return isRead(written) || (isRead(asPut) && isRead(again))
  return Object.keys({ ...read, ...written }).every((name) =>
    isReadBack(
      forms.map((form) => getField(form, name)),
      isPutValid,
    ),
  )
}

/**
 * Returns the JSON value of a schema's output.
 *
 * @param mustCompare throws if no comparison could see a change of the value.
 */
function toJson(value: unknown, mustCompare = false): unknown {
  const text = JSON.stringify(value, (_, part) => {
    if (mustCompare && hidesContents(part)) throw invalidArgument('The value cannot be compared.')
    return typeof part === 'bigint' ? String(part) : part
  })
  return JSON.parse(text)
}

/** Returns undefined if the function throws. */
function attempt<T>(run: () => T): T | undefined {
  try {
    return run()
  } catch {
    return undefined
  }
}
