/** Carries keys and values through JSON and links without loss: as text, or else as hexadecimal. */

import { isUtf8 } from 'node:buffer'
import { describeValue, invalidArgument } from '../../../client/internal.js'
import type { Params } from '../params.js'
import { hasControlCharacters } from './control-characters.js'

/** A longer key does not fit into an address. */
export const KEY_BYTES_MAX = 2_048
/** A longer value is shown in part, and cannot be edited. */
export const VALUE_BYTES_MAX = 128 * 1_024

/** A key or a value. */
export interface Encoded {
  readonly text: string
  readonly isHex: boolean
  /** Whether `text` is only the start. */
  readonly isCut: boolean
}

/** Encodes at most `bytesMax` bytes. Text is UTF-8 without control characters besides whitespace. */
export function encode(bytes: Uint8Array, bytesMax = KEY_BYTES_MAX): Encoded {
  const shown = Buffer.from(bytes.subarray(0, bytesMax))
  const text = shown.toString()
  const isHex = !isUtf8(bytes) || hasControlCharacters(text)
  return { text: isHex ? shown.toString('hex') : text, isHex, isCut: bytes.length > bytesMax }
}

/** Reads the parameter `name`, in which hexadecimal digits may be separated by whitespace. */
export function readBytes(params: Params, name: string, isHex: boolean): Buffer {
  const text = params.findText(name) ?? ''
  if (!isHex) return Buffer.from(text)
  const digits = text.replace(/\s/g, '')
  if (digits.length % 2 === 0 && !/[^\da-f]/i.test(digits)) return Buffer.from(digits, 'hex')
  throw invalidArgument(
    `The ${name} must be pairs of hexadecimal digits, such as '00 ff', not ${describeValue(text.slice(0, 40))}.`,
  )
}

/** Reads the key, folder or search text in the parameter `name`. The flag `hex` belongs to it. */
export function readKey(params: Params, name = 'name'): Buffer {
  return readBytes(params, name, params.flag('hex'))
}

/** Names a key in a sentence. */
export function describeKey(key: Uint8Array): string {
  const { text, isHex } = encode(key)
  return isHex ? `0x${text}` : `'${text}'`
}
