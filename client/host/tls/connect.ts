/** Opens TLS connections to servers, and verifies the servers before any data is sent. */

import { isIP, type Socket } from 'node:net'
import { connect, type TLSSocket } from 'node:tls'
import { secureContextOptions } from '../environment-node.js'
import type { TlsOptions } from '../transport.js'
import { coversByCommonName } from './common-name.js'
import { createVerifyingContext, type TlsContext } from './context.js'
import { coversHost, describeHosts } from './names.js'
import type { PemPaths } from './renewal.js'
import { type VerifiedCertificate, verifyCertificate } from './verify.js'

/** TLS options, with what a client adds to those of the program. */
export interface ClientTls extends TlsOptions, Pick<TlsTarget, 'onCommonName'> {
  /** Returns the certificates and the key for a new connection: the same object until they change. */
  readonly getCurrent?: () => TlsOptions
  /** Absolute paths of the files that `getCurrent` follows. */
  readonly paths?: PemPaths
}

/** Settings for TLS connections to one server. */
export interface TlsTarget {
  readonly context: TlsContext
  /** Host name or address that the server's certificate must name. */
  readonly name: string
  /** Whether to accept any certificate. Default false. */
  readonly insecureSkipVerify?: boolean | undefined
  /** Further rules for a trusted certificate. Throws to refuse it. */
  readonly check?: (certificate: VerifiedCertificate, socket: TLSSocket) => void
  /** If set, a certificate without alternative names may have the host as its common name. */
  readonly onCommonName?: ((host: string) => void) | undefined
  /** Protocols to offer (ALPN). Default: HTTP/2 only. */
  readonly protocols?: readonly string[]
}

/**
 * Creates the settings for connections to a host.
 *
 * @throws {Error} if the certificates or the key are not valid.
 */
export function createTlsTarget(tls: ClientTls, host: string): TlsTarget {
  const create = (pem: TlsOptions) => ({
    pem,
    context: createVerifyingContext(secureContextOptions(pem), pem.ca),
  })
  const { getCurrent = () => tls, serverName, insecureSkipVerify, onCommonName } = tls
  let last = create(getCurrent())
  return {
    get context() {
      const pem = getCurrent()
      if (pem !== last.pem) last = create(pem)
      return last.context
    },
    name: serverName ?? host,
    insecureSkipVerify,
    onCommonName,
  }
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
    // `verifyServer` acts on OpenSSL's verdict, and checks the host.
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  })
  skipIssuerLookup(secured)
  socket.on('error', (error) => secured.destroy(error))
  secured.cork()
  secured.once('secureConnect', () => {
    try {
      if (target.insecureSkipVerify !== true) verifyServer(secured, context, target)
    } catch (error) {
      secured.destroy(error as Error)
      return
    }
    secured.uncork()
    onVerified?.()
  })
  return secured
}

/**
 * Keeps Node from looking up the issuers of a server's certificate after the handshake. That lookup
 * never returns if two trusted authorities have signed each other.
 */
export function skipIssuerLookup(socket: TLSSocket): void {
  socket.getPeerCertificate = socket.getPeerCertificate.bind(socket, false) as never
}

function verifyServer(socket: TLSSocket, context: TlsContext, target: TlsTarget): void {
  const { name, check, onCommonName } = target
  const certificate = verifyCertificate(socket, context)
  check?.(certificate, socket)
  const { leaf } = certificate
  if (coversHost(leaf, name)) return
  if (onCommonName === undefined || !coversByCommonName(certificate, name))
    throw new Error(
      `the server's certificate is valid for ${describeHosts(leaf)}, not ${name}: add the host to its subject alternative names`,
    )
  onCommonName(name)
}
