/**
 * Reads the serial numbers from certificate revocation lists (RFC 5280, section 5.1), and skips all
 * else. A general ASN.1 parser would block the event loop for too long on a large list.
 */

import { readSerial } from '../../../client/host/x509/certificate.js'
import { invalidDer, readChildren, readElement, Tag } from '../../../client/host/x509/der.js'
import { parsePem } from './pem.js'

/**
 * Returns the revoked serial numbers in one DER list or any number of PEM lists. Like etcd, checks
 * neither the signature nor the dates of a list.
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
  const list = readElement(der)
  const fields = readChildren(readChildren(list)[0])
  // The entries follow the dates of the list. A certificate has no dates at this level.
  const dateIndex = fields.findIndex(
    ({ tag }) => tag === Tag.UTC_TIME || tag === Tag.GENERALIZED_TIME,
  )
  if (dateIndex < 0 || list.end !== der.length) throw invalidDer()
  const entries = fields.slice(dateIndex).find(({ tag }) => tag === Tag.SEQUENCE)
  if (entries === undefined) return []
  return readChildren(entries).map(({ start, end }) => readSerial(readElement(der, start, end)))
}
