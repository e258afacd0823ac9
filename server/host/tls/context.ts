/** Builds every TLS context of a member: for its listeners, and for its connections to peers. */

import { constants } from 'node:crypto'
import { createSecureContext, type SecureContext, type SecureVersion } from 'node:tls'
import { toBuffer } from '../../../client/host/stream-grpc.js'
import type { ServerCertificate } from '../listener.js'
import { toOpensslCiphers } from './cipher-suites.js'

/** Protocol versions and cipher suites, in the format of `node:tls`. */
export interface TlsProtocol {
  readonly minVersion: SecureVersion
  readonly maxVersion: SecureVersion
  readonly ciphers: string
}

/**
 * Creates a TLS context.
 *
 * @param protocol default: TLS 1.2 or newer, with modern cipher suites.
 * @throws {TypeError} if the certificate or the key is not valid.
 */
export function createTlsContext(
  { cert, key, clientCa }: Partial<ServerCertificate>,
  protocol?: TlsProtocol,
): SecureContext {
  const toPem = (pem?: string | Uint8Array) => (typeof pem === 'object' ? toBuffer(pem) : pem)
  try {
    return createSecureContext({
      cert: toPem(cert),
      key: toPem(key),
      ca: toPem(clientCa),
      minVersion: 'TLSv1.2',
      ciphers: toOpensslCiphers([]),
      ...protocol,
      honorCipherOrder: true,
      // As in etcd, an intermediate authority can be trusted without its root.
      allowPartialTrustChain: clientCa !== undefined,
      // A resumed session would skip the verification of a certificate that has since expired.
      secureOptions: constants.SSL_OP_NO_TICKET,
      sessionIdContext: 'conclave',
    })
  } catch (error) {
    const reason = (error as Error).message
    throw new TypeError(`cannot use the TLS certificate: ${reason}`, { cause: error })
  }
}
