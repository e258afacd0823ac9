/** Prepares a value for a textarea, which turns every line ending into LF and hides a BOM. */

import type { Encoded } from '../../../api/keys/bytes.js'
import { hasControlCharacters } from '../../../api/keys/control-characters.js'

const BOM = '\ufeff'

/** The content of the editor. */
export interface Draft {
  readonly text: string
  readonly isHex: boolean
  /** Tells the visitor what the editor does not show. */
  readonly note: string
  /** Restores what the editor does not show. */
  readonly restore: (text: string) => string
}

/** Returns the UTF-8 bytes of a text as hexadecimal digits. */
export function toHex(text: string): string {
  const toDigits = (byte: number) => byte.toString(16).padStart(2, '0')
  return Array.from(new TextEncoder().encode(text), toDigits).join('')
}

/** Returns a draft that, saved without a change, has the same bytes. */
export function toDraft({ text, isHex }: Encoded): Draft {
  const hasCr = text.includes('\r')
  if (isHex || (hasCr && /\r(?!\n)|(?<!\r)\n/.test(text))) {
    const digits = isHex ? text : toHex(text)
    const note = isHex ? '' : 'The value has mixed line endings, so it opens as hexadecimal.'
    return { text: spaceOut(digits), isHex: true, note, restore: (one) => one }
  }
  const bom = text.startsWith(BOM) ? BOM : ''
  const kept = [hasCr && 'CRLF line endings', bom && 'byte order mark'].filter(Boolean)
  return {
    text: text.slice(bom.length),
    isHex: false,
    note: kept.length > 0 ? `The value keeps its ${kept.join(' and its ')}.` : '',
    restore: (edited) => bom + edited.replace(/\r?\n/g, hasCr ? '\r\n' : '\n'),
  }
}

/** Returns the digits of the bytes that saving this text of a draft would store. */
export function convertToDigits(text: string, { restore }: Draft): string {
  return spaceOut(toHex(restore(text)))
}

/** Returns the text that a draft would save as the same bytes as these digits, if there is one. */
export function convertToText(spaced: string, { restore }: Draft, isOneLine: boolean) {
  const digits = spaced.replace(/\s/g, '').toLowerCase()
  const bytes = Uint8Array.from(digits.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16))
  const text = new TextDecoder('utf-8', { ignoreBOM: true })
    .decode(bytes)
    .slice(restore('').length)
    .replace(/\r\n?|\n/g, isOneLine ? '' : '\n')
  const isSame = digits === '' || toHex(restore(text)) === digits
  return isSame && !hasControlCharacters(text) ? text : undefined
}

function spaceOut(digits: string): string {
  return digits.replace(/..(?!$)/g, '$& ')
}
