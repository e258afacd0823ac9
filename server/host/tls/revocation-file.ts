/** Parses files with revocation lists. */

import { parsePem } from './pem.js'
import { normalizeSerial } from './revocation-list.js'

const [INTEGER, UTC_TIME, GENERALIZED_TIME, SEQUENCE] = [0x02, 0x17, 0x18, 0x30]

/** An element of the DER encoding. */
interface Element {
  readonly tag: number
  readonly content: Buffer
}

/**
 * Returns the revoked serial numbers in one DER list or any number of PEM lists. Like etcd, checks
 * neither the signature nor the dates of a list (RFC 5280, section 5.1).
 *
 * @throws {Error} if the file is incomplete or contains something else.
 */
export function parseRevokedSerials(bytes: Buffer): Set<string> {
  const blocks = parsePem(bytes).filter(({ label }) => label === 'X509 CRL')
  try {
    return new Set(blocks.length > 0 ? blocks.flatMap(({ der }) => readList(der)) : readList(bytes))
  } catch (cause) {
    throw new Error('the file is not a complete revocation list in PEM or DER format', { cause })
  }
}

function readList(der: Buffer): string[] {
  const [list, ...rest] = readSequence({ tag: SEQUENCE, content: der })
  const fields = readSequence(readSequence(list)[0])
  // The entries follow the dates of the list. A certificate has no dates at this level.
  const dateIndex = fields.findIndex(({ tag }) => tag === UTC_TIME || tag === GENERALIZED_TIME)
  if (dateIndex < 0 || rest.length > 0) throw new Error('it is not one list')
  const entries = fields.slice(dateIndex).find(({ tag }) => tag === SEQUENCE)
  return (entries ? readSequence(entries) : []).map((entry) => {
    const [serial] = readSequence(entry)
    if (serial?.tag !== INTEGER) throw new Error('an entry has no serial number')
    return normalizeSerial(serial.content.toString('hex'))
  })
}

function readSequence(sequence: Element | undefined): Element[] {
  if (sequence?.tag !== SEQUENCE) throw new Error('a sequence is missing')
  const { content } = sequence
  const elements: Element[] = []
  for (let at = 0; at < content.length;) {
    // A length of 128 or more is preceded by its number of bytes.
    const first = content.readUInt8(at + 1)
    const start = at + 2 + Math.max(0, first - 0x80)
    const end = start + (first < 0x80 ? first : content.readUIntBE(at + 2, first - 0x80))
    if (end > content.length) throw new Error('an element is incomplete')
    elements.push({ tag: content[at]!, content: content.subarray(start, end) })
    at = end
  }
  return elements
}
