/** Opens TLS connections to servers, and verifies the servers before any data is sent. */

import { isIP, type Socket } from 'node:net'
import { connect, type TLSSocket } from 'node:tls'
import { secureContextOptions } from '../environment-node.js'
import type { TlsOptions } from '../transport.js'
import { createVerifyingContext, type TlsContext } from './context.js'
import { type VerifiedCertificate, verifyCertificate } from './verify.js'
import { coversHost, describeHosts } from './x509/names.js'

/** Settings for TLS connections to one server. */
export interface TlsTarget {
  readonly context: TlsContext
  /** Host name or address that the server's certificate must name. */
  readonly name: string
  /** Whether to accept any certificate. Default false. */
  readonly insecureSkipVerify?: boolean | undefined
  /** Further rules for a trusted certificate. Throws to refuse it. */
  readonly check?: (certificate: VerifiedCertificate) => void
  /** Protocols to offer (ALPN). Default: HTTP/2 only. */
  readonly protocols?: readonly string[]
}

/**
 * Creates the settings for connections to a host.
 *
 * @throws {Error} if the certificates or the key are not valid.
 */
export function createTlsTarget(tls: TlsOptions, host: string): TlsTarget {
  const context = createVerifyingContext(secureContextOptions(tls), tls.ca)
  return { context, name: tls.serverName ?? host, insecureSkipVerify: tls.insecureSkipVerify }
}

/**
 * Starts TLS on a socket. Data that is written to the result is held back until the server is
 * verified. If it is refused, the result fails with the reason.
 *
 * @param onVerified use it instead of the event `secureConnect`, which a refused server causes too.
 */
export function connectTls(socket: Socket, target: TlsTarget, onVerified?: () => void): TLSSocket {
  const { context, name, protocols = ['h2'] } = target
  const secured = connect({
    socket,
    secureContext: context.secureContext,
    host: name,
    // The server name of a TLS handshake (SNI) must not be an IP address.
    servername: isIP(name) === 0 ? name : '',
    ALPNProtocols: [...protocols],
    // `verifyServer` replaces both of Node's checks.
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  })
  socket.on('error', (error) => secured.destroy(error))
  secured.cork()
  secured.once('secureConnect', () => {
    try {
      if (target.insecureSkipVerify !== true) verifyServer(secured, target)
    } catch (error) {
      secured.destroy(error as Error)
      return
    }
    secured.uncork()
    onVerified?.()
  })
  return secured
}

function verifyServer(socket: TLSSocket, { context, name, check }: TlsTarget): void {
  const certificate = verifyCertificate(socket, context, 'serverAuth', socket.authorized)
  check?.(certificate)
  const { names } = certificate.chain[0]
  if (!coversHost(names, name))
    throw new Error(
      `the server's certificate is valid for ${describeHosts(names)}, not ${name}: add the host to its subject alternative names`,
    )
}
