/**
 * Reads revocation lists, and decides whether they revoke a certificate.
 *
 * A serial number of conclave's own authority starts with a hash of the certificate's key. Such an
 * entry revokes every certificate for that key, also one whose serial number is not known.
 */

import { createHash } from 'node:crypto'
import { type Certificate, readSerial } from '../../../client/host/tls/x509/certificate.js'
import { invalidDer, readChildren, readElement, Tag } from '../../../client/host/tls/x509/der.js'
import { parsePem } from './pem.js'

/** Hexadecimal digits of a serial number that names its key. RFC 5280 allows no more. */
export const SERIAL_DIGITS = 40
const KEY_PREFIX_DIGITS = 26

/** The values by which a list can name a certificate, in hexadecimal. */
export interface CertificateId {
  readonly serial: string
  /** See {@link toKeyPrefix}. */
  readonly keyPrefix: string
}

/** Returns the digits with which the serial numbers for a public key (SPKI, in DER) start. */
export function toKeyPrefix(publicKey: Uint8Array): string {
  // The first byte keeps the number positive, and its length constant.
  return `4b${createHash('sha256').update(publicKey).digest('hex')}`.slice(0, KEY_PREFIX_DIGITS)
}

/** Returns the values by which a list can name this certificate. */
export function toCertificateId({ serial, publicKey }: Certificate): CertificateId {
  const { der, offset, end } = publicKey
  return { serial, keyPrefix: toKeyPrefix(der.subarray(offset, end)) }
}

/** The entries of a revocation list. */
export class RevocationList {
  /** Hexadecimal, without leading zeros. */
  readonly serials: ReadonlySet<string>
  /** The same for two lists that have the same entries in the same order. */
  readonly digest: string
  readonly #keyPrefixes = new Set<string>()

  constructor(serials: ReadonlySet<string>) {
    this.serials = serials
    this.digest = createHash('sha256')
      .update([...serials].join())
      .digest('hex')
      .slice(0, 16)
    for (const serial of serials)
      if (serial.length === SERIAL_DIGITS) this.#keyPrefixes.add(serial.slice(0, KEY_PREFIX_DIGITS))
  }

  /** Whether the list names the certificate or its key. */
  revokes({ serial, keyPrefix }: CertificateId): boolean {
    return this.serials.has(serial) || this.#keyPrefixes.has(keyPrefix)
  }
}

/**
 * Returns the revoked serial numbers in one DER list or any number of PEM lists. Like etcd, checks
 * neither the signature nor the dates of a list (RFC 5280, section 5.1). A general ASN.1 parser
 * would block the event loop for too long on a large list.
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
