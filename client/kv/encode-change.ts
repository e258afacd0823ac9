/**
 * Encodes a value that a caller has read, changed and wants to write back. Usually that is a plain
 * put. If a schema has left out or converted fields, the changes are applied to the stored JSON.
 */

import { isDeepStrictEqual, types } from 'node:util'
import { ConclaveError, invalidArgument } from '../errors.js'
import { type Bytes, describeKey, toText } from './bytes.js'
import { hidesContents } from './encode-json.js'
import { parseExactly } from './exact-json.js'
import { applyJsonChange, getField, isContainer } from './json-change.js'
import { decodeValue, encodeValue, isJsonCodec, type ValueCodec } from './value-codec.js'

/** With a number, stands for an opaque part while values are compared. Never stored. */
const OPAQUE = 'conclave:opaque-part:'

/**
 * Returns the bytes that a put of `value` would store. Only with `json()` or `json(schema)`, the
 * parts of `stored` that the caller has not seen as they are, and has not changed, stay.
 *
 * @param stored undefined if `value` is a changed default.
 * @param received a copy of what the caller got, or its {@link listOpaqueParts}, from before the
 *   change. Those parts count as unchanged.
 * @throws {ConclaveError} `invalid-value`: the schema rejects the value, or would not read the
 *   change back; `invalid-argument`.
 */
export function encodeChange<In>(
  codec: ValueCodec<unknown, In>,
  key: Uint8Array,
  stored: Uint8Array | undefined,
  value: In,
  received?: unknown,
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

  const after = attempt(() => toJson(value, listOpaqueParts(received), true))
  if (after === undefined) {
    const encoded = encodeValue(codec, value)
    decode(encoded)
    return encoded
  }

  const before = attempt(() => toJson(read, listOpaqueParts(read)))
  const merge = (changed: unknown) =>
    JSON.stringify(applyJsonChange(original?.value, before, changed, refuse, original?.restore))
  const text = put ?? merge(after)
  // This throws for an opaque part that has moved.
  if (String(text).includes(OPAQUE)) encodeValue(codec, value)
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
 * Returns the objects whose contents no comparison can see, such as an `Intl.DateTimeFormat`, in the
 * arrays and plain objects of a value.
 */
export function listOpaqueParts(value: unknown): object[] {
  const parts: object[] = []
  const found = new Set([value])
  for (const part of found) {
    if (!isContainer(part) || types.isSet(part) || types.isMap(part)) continue
    const prototype = Object.getPrototypeOf(part)
    if (Array.isArray(part) || prototype === null || Object.getPrototypeOf(prototype) === null) {
      for (const field of Object.values(part)) if (isContainer(field)) found.add(field)
    } else if (!('toJSON' in part) && hidesContents(part)) parts.push(part)
  }
  return parts
}

/**
 * Returns the JSON value of a schema's output.
 *
 * @param opaque parts that are represented by their position in this list.
 * @param mustCompare throws if no comparison could see a change of the value.
 */
function toJson(value: unknown, opaque: object[] = [], mustCompare = false): unknown {
  const positions = new Map(opaque.map((part, i) => [part, i]))
  const text = JSON.stringify(value, (_, part) => {
    if (positions.has(part)) return `${OPAQUE}${positions.get(part)}`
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
