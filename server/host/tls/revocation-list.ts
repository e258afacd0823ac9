/**
 * Decides whether a revocation list revokes a certificate.
 *
 * A serial number of conclave's own authority starts with a hash of the certificate's key. Such an
 * entry revokes every certificate for that key, also one whose serial number is not known.
 */

import { createHash, type X509Certificate } from 'node:crypto'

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
export function toCertificateId(certificate: X509Certificate): CertificateId {
  const publicKey = certificate.publicKey.export({ type: 'spki', format: 'der' })
  return { serial: readSerial(certificate), keyPrefix: toKeyPrefix(publicKey) }
}

/** Returns the serial number of a certificate in the form of {@link normalizeSerial}. */
export function readSerial({ serialNumber }: X509Certificate): string {
  return normalizeSerial(serialNumber)
}

/** Returns a hexadecimal serial number in lowercase, without leading zeros. */
export function normalizeSerial(hex: string): string {
  return hex.toLowerCase().replace(/^0+(?=.)/, '')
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
