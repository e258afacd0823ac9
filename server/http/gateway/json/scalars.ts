/** Reads the scalar values of proto3 JSON. */

const NUMBER = /^(-?)(0|[1-9]\d*)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/
const NUMBER_CHARS_MAX = 1_000
/** Number of digits of 2^64. */
const DIGITS_MAX = 20

/**
 * Parses an integer without rounding. Forms such as `1e3` and `1.0` count as integers.
 *
 * @param kind `int64`, `uint64`, `int32`, `uint32` or `enum`.
 * @returns undefined if the text is not an integer in the range of `kind`.
 */
export function parseInteger(text: string, kind: string): bigint | undefined {
  const match = text.length <= NUMBER_CHARS_MAX ? NUMBER.exec(text) : null
  if (match === null) return undefined
  const [, sign, whole, fraction = '', exponent = '0'] = match
  const digits = BigInt(`${sign}${whole}${fraction}`)
  if (digits === 0n) return 0n
  const shift = Number(exponent) - fraction.length
  if (shift > DIGITS_MAX || -shift > text.length) return undefined
  const factor = 10n ** BigInt(Math.abs(shift))
  if (shift < 0 && digits % factor !== 0n) return undefined
  const value = shift < 0 ? digits / factor : digits * factor
  const wrap = kind.startsWith('u') ? BigInt.asUintN : BigInt.asIntN
  return wrap(kind.endsWith('64') ? 64 : 32, value) === value ? value : undefined
}

/**
 * Parses base64 in the standard or the URL alphabet, with or without padding. Line breaks are
 * ignored. Returns undefined if the text is invalid; `Buffer.from` alone would accept anything.
 */
export function parseBase64(text: string): Buffer | undefined {
  // Like etcd, this counts line breaks when it decides whether to expect padding.
  const isPadded = text.length % 4 === 0
  const joined = removeLineBreaks(text)
  const padding = !isPadded ? 0 : joined.endsWith('==') ? 2 : joined.endsWith('=') ? 1 : 0
  const digits = joined.slice(0, joined.length - padding)
  const invalidDigit = text.includes('-') || text.includes('_') ? /[^\w-]/ : /[^A-Za-z\d+/]/
  const hasValidLength = isPadded ? joined.length % 4 === 0 : joined.length % 4 !== 1
  return hasValidLength && !invalidDigit.test(digits) ? Buffer.from(digits, 'base64') : undefined
}

/** `replace` would block the event loop on a million line breaks. */
function removeLineBreaks(text: string): string {
  if (!text.includes('\n') && !text.includes('\r')) return text
  const bytes = Buffer.from(text)
  let length = 0
  for (let i = 0; i < bytes.length; i++)
    if (bytes[i] !== 0x0a && bytes[i] !== 0x0d) bytes[length++] = bytes[i]!
  return bytes.toString('latin1', 0, length)
}
