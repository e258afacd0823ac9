/** Prepares a value for a textarea, which turns every line ending into LF and hides a BOM. */

import type { Encoded } from '../../../api/keys/bytes.js'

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
    const note = isHex ? '' : 'The value has mixed line endings, so it is edited as hexadecimal.'
    return { text: digits.replace(/..(?!$)/g, '$& '), isHex: true, note, restore: (one) => one }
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
