/** Parses files with revocation lists. Load this module only when needed. */

import { AsnConvert } from '@peculiar/asn1-schema'
import { CertificateList } from '@peculiar/asn1-x509'
import { parsePem } from './pem.js'
import { normalizeSerial } from './revocation-list.js'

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
    throw new Error(
      'the file is not a complete revocation list in PEM or DER format, with the date of its next update',
      { cause },
    )
  }
}

function readList(der: Buffer): string[] {
  // The default limit allows only about 3,000 entries.
  const list = AsnConvert.parse(der, CertificateList, { berOptions: { maxNodes: der.length } })
  // The parser skips what it does not expect, such as a second list, or all entries of a list
  // without the date of its next update.
  if (AsnConvert.serialize(list).byteLength !== der.length) throw new Error('a part was not read')
  return (list.tbsCertList.revokedCertificates ?? []).map(({ userCertificate }) =>
    normalizeSerial(Buffer.from(userCertificate).toString('hex')),
  )
}
