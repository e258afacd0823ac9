/** Parses queries and form bodies like Go: values are bytes, and invalid escapes are errors. */

import { quote } from '../../config/go-values.js'
import { V2Error } from '../../v2/v2-error.js'

const FIELDS_MAX = 1_000

/**
 * Returns the first value of each field.
 *
 * @param text one character for each byte.
 * @throws {V2Error} invalidForm
 */
export function parseForm(text: string): Map<string, Buffer> {
  const pairs = text.split('&', FIELDS_MAX + 1)
  if (pairs.length > FIELDS_MAX)
    throw new V2Error('invalidForm', `a form may have at most ${FIELDS_MAX} fields`)
  if (text.includes(';')) throw new V2Error('invalidForm', 'invalid semicolon separator in query')
  const fields = new Map<string, Buffer>()
  for (const pair of pairs) {
    const encodedName = pair.split('=', 1)[0]!
    const name = decodeEscapes(encodedName, ' ').toString()
    const value = decodeEscapes(pair.slice(encodedName.length + 1), ' ')
    if (pair !== '' && !fields.has(name)) fields.set(name, value)
  }
  return fields
}

/** Decodes `%XX`. @param plus the meaning of `+`. @throws {V2Error} invalidForm */
export function decodeEscapes(text: string, plus: ' ' | '+'): Buffer {
  const invalid = /%(?![0-9a-f]{2}).{0,2}/is.exec(text)
  if (invalid) throw new V2Error('invalidForm', `invalid URL escape ${quote(invalid[0])}`)
  const bytes = Buffer.from(text, 'latin1')
  const digitAt = (i: number) => (bytes[i]! & 15) + (bytes[i]! > 0x39 ? 9 : 0)
  let length = 0
  for (let i = 0; i < bytes.length; i++) {
    const byte = bytes[i]!
    if (byte === 0x25) bytes[length++] = digitAt(++i) * 16 + digitAt(++i)
    else bytes[length++] = byte === 0x2b ? plus.charCodeAt(0) : byte
  }
  return bytes.subarray(0, length)
}
