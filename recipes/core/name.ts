/** Converts between a name as the user writes it, and the segment that stands for it in keys. */

import { describeValue, invalidArgument } from '../../client/internal.js'

/**
 * Name of a lock, job or other recipe. An array is a name in parts: `'a'` is the same as `['a']`,
 * and `['order', 7]` the same as `['order', '7']`.
 */
export type Name = string | readonly (string | number | bigint)[]

/** Returns the segment for a name. @throws {ConclaveError} `invalid-argument`. */
export function encodeName(name: Name): string {
  const parts: readonly unknown[] = Array.isArray(name) ? name : [name]
  if (parts.length === 0) throw invalidArgument('A name must have at least one part.')
  let encoded = encodePart(parts[0])
  for (let i = 1; i < parts.length; i++) encoded += `,${encodePart(parts[i])}`
  return encoded
}

/** Includes lone surrogates, which would all be stored as the same character. */
const RESERVED = /[%/,@]|\p{Surrogate}/gu

function escapeCharacter(character: string): string {
  const hex = character.charCodeAt(0).toString(16).toUpperCase()
  return hex.length > 2 ? `%u${hex}` : `%${hex}`
}

function encodePart(part: unknown): string {
  if (typeof part === 'bigint' || Number.isFinite(part)) return String(part)
  if (typeof part === 'string' && part !== '')
    return part.search(RESERVED) < 0 ? part : part.replace(RESERVED, escapeCharacter)
  throw invalidArgument(
    `A name and each of its parts must be a non-empty string or a finite number, not ${describeValue(part)}.`,
  )
}

const ESCAPE = /%(25|2F|2C|40)|%u(D[89A-F][\dA-F]{2})/g

/**
 * Returns the name that a segment stands for, with commas between its parts. A comma inside one of
 * several parts stays `%2C`. Returns the segment itself if that text would not lead back to it.
 */
export function decodeName(segment: string): string {
  if (!segment.includes('%')) return segment
  const name = segment.replace(ESCAPE, (all, byte, unit) =>
    byte === '2C' && segment.includes(',')
      ? all
      : String.fromCharCode(Number.parseInt(byte ?? unit, 16)),
  )
  return listSegments(name).includes(segment) ? name : segment
}

/** Returns the segments that a text can stand for: as one name, and then as parts between commas. */
export function listSegments(text: string): string[] {
  const parts = text.split(',').map((part) => part.replaceAll('%2C', ','))
  const whole = text === '' ? [] : [encodeName(text)]
  return parts.length === 1 || parts.includes('') ? whole : [...whole, encodeName(parts)]
}
