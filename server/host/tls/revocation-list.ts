/**
 * Reads the serial numbers from certificate revocation lists (RFC 5280, section 5.1), and skips all
 * else. A general ASN.1 parser would block the event loop for too long on a large list.
 */

import { parsePem } from './pem.js'

const Tag = { INTEGER: 0x02, UTC_TIME: 0x17, GENERALIZED_TIME: 0x18, SEQUENCE: 0x30 } as const

/** A DER element, with the offsets of its content. */
interface Element {
  readonly tag: number
  readonly start: number
  readonly end: number
}

/**
 * Returns the revoked serial numbers in one DER list or any number of PEM lists. Like etcd, checks
 * neither the signature nor the dates of a list.
 *
 * @throws {Error} if the file is incomplete or contains something else.
 */
export function parseRevokedSerials(bytes: Buffer): Set<string> {
  const blocks = parsePem(bytes).filter(({ label }) => label === 'X509 CRL')
  return new Set(blocks.length > 0 ? blocks.flatMap(({ der }) => readList(der)) : readList(bytes))
}

/** Converts a hexadecimal serial number to lowercase without leading zeros. */
export function normalizeSerial(hex: string): string {
  return hex.toLowerCase().replace(/^0+(?=.)/, '')
}

function readList(der: Buffer): string[] {
  const list = readElement(der, 0, der.length)
  const fields = readSequence(der, readSequence(der, list)[0])
  // The entries follow the dates of the list. A certificate has no dates at this level.
  const dateIndex = fields.findIndex(
    ({ tag }) => tag === Tag.UTC_TIME || tag === Tag.GENERALIZED_TIME,
  )
  if (dateIndex < 0 || list.end !== der.length) throw invalidList()
  const entries = fields.slice(dateIndex).find(({ tag }) => tag === Tag.SEQUENCE)
  if (entries === undefined) return []
  return readSequence(der, entries).map((entry) => {
    const { tag, start, end } = readElement(der, entry.start, entry.end)
    if (tag !== Tag.INTEGER) throw invalidList()
    return normalizeSerial(der.toString('hex', start, end))
  })
}

function readSequence(der: Buffer, sequence: Element | undefined): Element[] {
  if (sequence?.tag !== Tag.SEQUENCE) throw invalidList()
  const elements: Element[] = []
  for (let at = sequence.start; at < sequence.end; at = elements.at(-1)!.end)
    elements.push(readElement(der, at, sequence.end))
  return elements
}

function readElement(der: Buffer, at: number, limit: number): Element {
  // A length of 128 or more is preceded by its number of bytes.
  const first = der[at + 1] ?? 0
  const lengthBytes = Math.max(0, first - 0x80)
  const start = at + 2 + lengthBytes
  if (first === 0x80 || lengthBytes > 4 || start > limit) throw invalidList()
  const end = start + (lengthBytes === 0 ? first : der.readUIntBE(at + 2, lengthBytes))
  if (end > limit) throw invalidList()
  return { tag: der[at]!, start, end }
}

function invalidList(): Error {
  return new Error('the file is not a complete revocation list in PEM or DER format')
}
