/** Accepts a server's certificate that has its host only as the common name. */

import { X509Certificate } from 'node:crypto'
import { checkServerIdentity } from 'node:tls'
import { IS_NODE } from '../runtime/is-node.js'
import type { VerifiedCertificate } from './verify.js'

/** The common names that OpenSSL checks against name constraints: those with a dot and no wildcard. */
const CONSTRAINED_NAME = /^\w+(-+\w+)*(\.\w+(-+\w+)*)+$/
/** The encoded identifier of the extension for name constraints, which Node does not show. */
const NAME_CONSTRAINTS = Buffer.from('0603551d1e', 'hex')

/**
 * Whether a certificate without alternative names is valid for a host. A name such as `localhost`
 * could evade name constraints, so it must come directly from a configured authority without any.
 */
export function coversByCommonName(certificate: VerifiedCertificate, host: string): boolean {
  const { leaf, commonName = '', context } = certificate
  if (leaf.subjectAltName) return false
  if (checkServerIdentity(host, { subject: { CN: commonName } } as never)) return false
  if (IS_NODE && CONSTRAINED_NAME.test(commonName)) return true
  return context.authorities.some((pem) => vouches(pem, leaf))
}

function vouches(pem: string, leaf: X509Certificate): boolean {
  try {
    const { raw, publicKey } = new X509Certificate(pem)
    return raw.equals(leaf.raw) || (!raw.includes(NAME_CONSTRAINTS) && leaf.verify(publicKey))
  } catch {
    // Connections ignore a damaged certificate too.
    return false
  }
}
