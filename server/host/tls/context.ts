/** Builds every TLS context of a member: for its listeners, and for its connections to peers. */

import { constants } from 'node:crypto'
import type { SecureVersion } from 'node:tls'
import { toBuffer } from '../../../client/host/grpc/stream.js'
import { createVerifyingContext, type TlsContext } from '../../../client/host/tls/context.js'
import type { ServerCertificate } from '../network/listener.js'
import { toOpensslCiphers } from './cipher-suites.js'
import type { CertificateTexts } from './expiry.js'

/** Protocol versions and cipher suites, in the format of `node:tls`. */
export interface TlsProtocol {
  readonly minVersion: SecureVersion
  readonly maxVersion: SecureVersion
  readonly ciphers: string
}

/** A TLS context, with the certificates that it was created from. */
export type MemberTlsContext = TlsContext & CertificateTexts

/**
 * Creates a TLS context.
 *
 * @param protocol default: TLS 1.2 or newer, with modern cipher suites.
 * @throws {TypeError} if the certificate or the key is not valid.
 */
export function createTlsContext(
  { cert, key, clientCa }: Partial<ServerCertificate>,
  protocol?: TlsProtocol,
): MemberTlsContext {
  const toPem = (pem?: string | Uint8Array) => (typeof pem === 'object' ? toBuffer(pem) : pem)
  try {
    const options = {
      cert: toPem(cert),
      key: toPem(key),
      minVersion: 'TLSv1.2' as const,
      ciphers: toOpensslCiphers([]),
      ...protocol,
      honorCipherOrder: true,
      // A resumed session would skip the verification of a certificate that has since expired.
      secureOptions: constants.SSL_OP_NO_TICKET,
      sessionIdContext: 'conclave',
    }
    return Object.assign(createVerifyingContext(options, clientCa), { cert, clientCa })
  } catch (error) {
    const reason = (error as Error).message
    throw new TypeError(`cannot use the TLS certificate: ${reason}`, { cause: error })
  }
}
