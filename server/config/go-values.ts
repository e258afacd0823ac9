/**
 * Parses and formats values as Go's `flag`, `strconv` and `time` packages do, with their error
 * messages.
 */

import { readGoBoolean, readGoDuration } from '../../client/options/go-values.js'

const INT64_MAX = 2n ** 63n - 1n
const INT64_MIN = -(2n ** 63n)

/** Invalid text. The message is Go's. */
export class GoSyntaxError extends Error {}

/** `strconv.ParseInt(text, base, 64)`. @throws {GoSyntaxError} */
export function parseInt64(text: string, base: 10 | 16 = 10): bigint {
  const digits = base === 10 ? /^[+-]?\d+$/ : /^[+-]?[0-9a-f]+$/i
  if (!digits.test(text))
    throw new GoSyntaxError(formatParseError('ParseInt', text, 'invalid syntax'))
  const isNegative = text.startsWith('-')
  const magnitude = BigInt((base === 16 ? '0x' : '') + text.replace(/^[+-]/, ''))
  const value = isNegative ? -magnitude : magnitude
  if (value > INT64_MAX || value < INT64_MIN)
    throw new GoSyntaxError(formatParseError('ParseInt', text, 'value out of range'))
  return value
}

const UINT64_MAX = 2n ** 64n - 1n

/** Digits may have single underscores between them, and one after a prefix such as `0x`. */
const INTEGER_LITERALS: readonly (readonly [form: RegExp, prefix: string])[] = [
  [/^0x_?[0-9a-f]+(_[0-9a-f]+)*$/i, '0x'],
  [/^0b_?[01]+(_[01]+)*$/i, '0b'],
  [/^0o_?[0-7]+(_[0-7]+)*$/i, '0o'],
  [/^0_?[0-7]+(_[0-7]+)*$/, '0o'],
  [/^(0|[1-9]\d*(_\d+)*)$/, ''],
]

/**
 * Parses an integer as Go's flag package does: `1000`, `1_000`, `0x3e8`, `01750` (octal).
 *
 * The same as `strconv.ParseInt(text, 0, 64)`, or `ParseUint` if `isSigned` is false.
 *
 * @throws {GoSyntaxError}
 */
export function parseInteger(text: string, isSigned = true): bigint {
  const name = isSigned ? 'ParseInt' : 'ParseUint'
  const digits = isSigned ? text.replace(/^[+-]/, '') : text
  const literal = INTEGER_LITERALS.find(([form]) => form.test(digits))
  if (literal === undefined) throw new GoSyntaxError(formatParseError(name, text, 'invalid syntax'))
  const [, prefix] = literal
  const bare = digits.slice(prefix === '0o' && !/^0o/i.test(digits) ? 1 : prefix.length)
  const magnitude = BigInt(prefix + bare.replaceAll('_', ''))
  const value = text.startsWith('-') ? -magnitude : magnitude
  const isInRange = isSigned ? value <= INT64_MAX && value >= INT64_MIN : value <= UINT64_MAX
  if (!isInRange) throw new GoSyntaxError(formatParseError(name, text, 'value out of range'))
  return value
}

/** `strconv.ParseUint(text, 16, 64)`, for member ids. @throws {GoSyntaxError} */
export function parseHex64(text: string): bigint {
  if (!/^[0-9a-f]+$/i.test(text))
    throw new GoSyntaxError(formatParseError('ParseUint', text, 'invalid syntax'))
  const value = BigInt(`0x${text}`)
  if (value > UINT64_MAX)
    throw new GoSyntaxError(formatParseError('ParseUint', text, 'value out of range'))
  return value
}

/** Parses a revision or count like {@link parseInt64}, and clamps it to the safe integers. */
export function parseCount(text: string): number {
  return toSafeInteger(parseInt64(text))
}

/** Clamps an integer to the range that a JavaScript number can represent exactly. */
export function toSafeInteger(value: bigint): number {
  if (value > BigInt(Number.MAX_SAFE_INTEGER)) return Number.MAX_SAFE_INTEGER
  return value < BigInt(Number.MIN_SAFE_INTEGER) ? Number.MIN_SAFE_INTEGER : Number(value)
}

/** `strconv.ParseBool(text)`. @throws {GoSyntaxError} */
export function parseBool(text: string): boolean {
  const value = readGoBoolean(text)
  if (value !== undefined) return value
  throw new GoSyntaxError(formatParseError('ParseBool', text, 'invalid syntax'))
}

/** Longest duration that Go can represent, about 292 years. */
export const DURATION_MS_MAX = 2 ** 63 / 1e6

/** `time.ParseDuration(text)`, in milliseconds. @throws {GoSyntaxError} */
export function parseDurationMs(text: string): number {
  const result = readGoDuration(text)
  if (typeof result === 'number' && Math.abs(result) < DURATION_MS_MAX) return result
  const unit = typeof result === 'number' ? undefined : result.unit
  if (unit === undefined) throw new GoSyntaxError(`time: invalid duration ${quote(text)}`)
  const problem = unit === '' ? 'missing unit' : `unknown unit ${quote(unit)}`
  throw new GoSyntaxError(`time: ${problem} in duration ${quote(text)}`)
}

/** Formats a duration as Go does: `1.5ms`, `2m0s`. */
export function formatDuration(ms: number): string {
  const trimmed = (value: number, digits: number) => String(Number(value.toFixed(digits)))
  if (ms === 0) return '0s'
  if (ms < 1) return `${trimmed(ms * 1000, 3)}µs`
  if (ms < 1000) return `${trimmed(ms, 6)}ms`
  const minutes = Math.floor(ms / 60_000)
  const seconds = `${trimmed((ms - minutes * 60_000) / 1000, 9)}s`
  return minutes === 0 ? seconds : `${minutes}m${seconds}`
}

const ESCAPES: Readonly<Record<string, string>> = {
  '\x07': '\\a',
  '\b': '\\b',
  '\f': '\\f',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\v': '\\v',
  '"': '\\"',
  '\\': '\\\\',
}

/** `%q`: formats bytes as a Go string literal. Invalid UTF-8 becomes `\xNN`. */
export function quote(text: Uint8Array | string): string {
  const bytes = typeof text === 'string' ? Buffer.from(text) : text
  let out = ''
  for (let at = 0; at < bytes.length;) {
    const length = utf8Length(bytes, at)
    if (length === 0) {
      out += `\\x${toHex(bytes[at]!, 2)}`
      at++
    } else {
      out += quoteCharacter(Buffer.from(bytes.subarray(at, at + length)).toString())
      at += length
    }
  }
  return `"${out}"`
}

/** Quotes a value for a message, and escapes non-printable characters. */
export function quoteForMessage(text: string): string {
  return `'${quote(text).slice(1, -1).replaceAll('\\"', '"')}'`
}

function quoteCharacter(character: string): string {
  const escaped = ESCAPES[character]
  if (escaped !== undefined) return escaped
  const code = character.codePointAt(0)!
  if (code < 0x20 || code === 0x7f) return `\\x${toHex(code, 2)}`
  if (/[\p{L}\p{M}\p{N}\p{P}\p{S} ]/u.test(character)) return character
  return code > 0xffff ? `\\U${toHex(code, 8)}` : `\\u${toHex(code, 4)}`
}

/** Returns the length of the UTF-8 character at this offset, or 0 if there is none. */
function utf8Length(bytes: Uint8Array, at: number): number {
  const first = bytes[at]!
  const length = first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4
  const text = Buffer.from(bytes.subarray(at, at + length)).toString()
  return Buffer.byteLength(text) === length && [...text].length === 1 && !text.includes('\ufffd')
    ? length
    : 0
}

const UNESCAPES: Readonly<Record<string, number>> = {
  ...{ a: 7, b: 8, f: 12, n: 10, r: 13, t: 9, v: 11, '"': 34, '\\': 92 },
}

const ESCAPE_SEQUENCE =
  /\\x([0-9a-fA-F]{2})|\\([0-7]{3})|\\u([0-9a-fA-F]{4})|\\U([0-9a-fA-F]{8})|\\(.)|([^\\]+)/gsy

/**
 * Parses a Go string literal, `"…"` or `` `…` ``. Returns undefined if it is invalid.
 *
 * @param encode converts the text between the escapes. Default: UTF-8.
 */
export function unquote(
  literal: string,
  encode = (text: string): Uint8Array => Buffer.from(text),
): Uint8Array | undefined {
  if (/^`[^`]*`$/s.test(literal)) return encode(literal.slice(1, -1))
  if (!/^"(?:[^"\\\n]|\\.)*"$/.test(literal)) return undefined
  const parts: Uint8Array[] = []
  for (const [, x, octal, u, U, one, plain] of literal.slice(1, -1).matchAll(ESCAPE_SEQUENCE)) {
    if (plain !== undefined) parts.push(encode(plain))
    else if (u ?? U) {
      const code = Number.parseInt((u ?? U)!, 16)
      // Surrogates and code points beyond Unicode are invalid.
      if (code > 0x10ffff || (code >= 0xd800 && code < 0xe000)) return undefined
      parts.push(Buffer.from(String.fromCodePoint(code)))
    } else {
      const byte = x ? Number.parseInt(x, 16) : octal ? Number.parseInt(octal, 8) : UNESCAPES[one!]
      if (byte === undefined || byte > 255) return undefined
      parts.push(Uint8Array.of(byte))
    }
  }
  return Buffer.concat(parts)
}

function formatParseError(name: string, text: string, problem: string): string {
  return `strconv.${name}: parsing ${quote(text)}: ${problem}`
}

function toHex(value: number, digits: number): string {
  return value.toString(16).padStart(digits, '0')
}

/** Escapes the characters in a JSON text that Go escapes for HTML. */
export function escapeJsonLikeGo(text: string): string {
  return text.replace(
    /[<>&\u2028\u2029]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}
