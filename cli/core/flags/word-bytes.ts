/**
 * Keys and values are bytes, but the parser of command lines needs strings. A byte that is not part
 * of a UTF-8 character is kept as an unpaired surrogate, U+DC80 to U+DCFF, which no text contains.
 */

import { isUtf8 } from 'node:buffer'
import { readFileSync } from 'node:fs'

const ESCAPE_BASE = 0xdc00
const ESCAPED_BYTE = /([\udc80-\udcff])/u

/** Converts bytes to a word, without loss. */
export function decodeWord(bytes: Uint8Array): string {
  const buffer = Buffer.from(bytes)
  if (isUtf8(buffer)) return buffer.toString()
  let word = ''
  for (let at = 0; at < buffer.length;) {
    const first = buffer[at]!
    const length = first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4
    const character = buffer.subarray(at, at + length)
    const isValid = isUtf8(character)
    word += isValid ? character.toString() : String.fromCharCode(ESCAPE_BASE + first)
    at += isValid ? length : 1
  }
  return word
}

/** Returns the bytes of a word. */
export function encodeWord(word: string): Buffer {
  const parts = word.split(ESCAPED_BYTE)
  return Buffer.concat(
    parts.map((part, i) =>
      i % 2 ? Buffer.of(part.charCodeAt(0) - ESCAPE_BASE) : Buffer.from(part),
    ),
  )
}

/**
 * Restores the bytes that Node has replaced with U+FFFD in arguments of this process, given in their
 * order. Only Linux has the original ones.
 */
export function restoreArguments(args: readonly string[]): readonly string[] {
  if (process.platform !== 'linux' || !args.some((word) => word.includes('\ufffd'))) return args
  const words = readFileSync('/proc/self/cmdline', 'latin1').split('\0')
  const originals = words.map((word) => Buffer.from(word, 'latin1'))
  return args.map((word) => {
    const at = word.includes('\ufffd') ? originals.findIndex((bytes) => `${bytes}` === word) : -1
    return at < 0 ? word : decodeWord(originals.splice(at, 1)[0]!)
  })
}
