/** Finds out whether one side would accept the certificate of another, by a handshake in memory. */

import { duplexPair } from 'node:stream'
import { connect, TLSSocket } from 'node:tls'
import { skipIssuerLookup } from '../../../client/host/tls/connect.js'
import type { TlsContext } from '../../../client/host/tls/context.js'
import { type VerifiedCertificate, verifyCertificate } from '../../../client/host/tls/verify.js'

/**
 * Verifies the certificate of `holder` with the authorities of `verifier`, but not its names.
 *
 * @param role the side that `holder` takes. For `client`, `verifier` needs a certificate too.
 * @param check further rules. Throws to refuse the certificate.
 * @throws {Error} with the reason that a real connection would give.
 */
export async function verifyInMemory(
  holder: TlsContext,
  role: 'server' | 'client',
  verifier: TlsContext,
  check?: (certificate: VerifiedCertificate, socket: TLSSocket) => void,
): Promise<void> {
  const isServer = role === 'server'
  const [near, far] = duplexPair()
  const server = new TLSSocket(far, {
    isServer: true,
    secureContext: (isServer ? holder : verifier).secureContext,
    requestCert: !isServer,
  })
  const client = connect({
    socket: near,
    secureContext: (isServer ? verifier : holder).secureContext,
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  })
  skipIssuerLookup(client)
  const verifying = isServer ? client : server
  try {
    await new Promise((resolve, reject) => {
      verifying.once(isServer ? 'secureConnect' : 'secure', resolve)
      for (const socket of [server, client])
        socket.on('error', reject).on('close', () => reject(new Error('the TLS handshake failed')))
    })
    const certificate = verifyCertificate(verifying, verifier)
    check?.(certificate, verifying)
  } finally {
    for (const socket of [server, client]) socket.destroy()
  }
}
