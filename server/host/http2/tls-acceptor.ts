/** The TLS side of a listener: its certificate, and the handshakes of its clients. */

import type { Socket } from 'node:net'
import { createServer, type SecureContext, type Server, type TLSSocket } from 'node:tls'
import type { Log } from '../../../client/host/log.js'
import type { ListenTlsOptions } from '../listener.js'
import { RepeatedWarning } from '../repeated-warning.js'
import { createTlsContext } from '../tls/context.js'

/** Protocols for ALPN. grpc-go refuses servers that do not choose one. */
const ALPN_PROTOCOLS = ['h2', 'http/1.1']

/** Maximum number of unfinished handshakes from one address. */
const HANDSHAKES_PER_ADDRESS_MAX = 1_000

/** Number of reasons for failed handshakes that are logged separately. The rest share a warning. */
const REASONS_MAX = 100

/**
 * Turns TCP connections into TLS connections. The caller closes those whose handshake takes too
 * long.
 */
export class TlsAcceptor {
  /** Never listens itself, but is given the connections of another server. */
  readonly #server: Server
  readonly #getContext: () => SecureContext
  readonly #log: Log
  /** One warning for each reason, so that a frequent failure does not hide another. */
  readonly #failures = new Map<string, RepeatedWarning>()
  /** The remote address of each unfinished handshake. */
  readonly #handshakes = new Map<Socket, string>()
  readonly #handshakesByAddress = new Map<string, number>()

  /**
   * @param onSecure called after each successful handshake, with the TCP connection as well.
   * @throws {TypeError} if the certificate or the key is not valid.
   */
  constructor(
    { certificate, requireClientCertificate, verifyClient }: ListenTlsOptions,
    log: Log,
    onSecure: (socket: TLSSocket, tcpSocket: Socket, commonName: string | undefined) => void,
  ) {
    let hasClientCa = false
    if (typeof certificate === 'function') this.#getContext = certificate
    else if ('context' in certificate) this.#getContext = () => certificate
    else {
      const context = createTlsContext(certificate)
      hasClientCa = certificate.clientCa !== undefined
      this.#getContext = () => context
    }
    const requestCert = requireClientCertificate ?? hasClientCa
    this.#log = log
    this.#server = createServer({
      ALPNProtocols: ALPN_PROTOCOLS,
      requestCert,
      rejectUnauthorized: true,
    })
    this.#server.on('secureConnection', (socket) => {
      socket.disableRenegotiation()
      const tcpSocket = getTcpSocket(socket)
      const verify = async () =>
        requestCert ? verifyClient?.(socket.getPeerX509Certificate()!, socket) : undefined
      socket.on('error', () => socket.destroy())
      verify().then(
        (commonName) => {
          this.#endHandshake(tcpSocket)
          if (!socket.destroyed) onSecure(socket, tcpSocket, commonName)
        },
        (error: Error) => this.#reject(socket, error.message),
      )
    })
    this.#server.on('tlsClientError', (error, socket) => {
      this.#reject(socket, String(socket.authorizationError ?? error.message))
    })
  }

  /** Starts the handshake on a TCP connection. */
  accept(socket: Socket): void {
    const address = socket.remoteAddress ?? 'unix'
    const count = this.#handshakesByAddress.get(address) ?? 0
    if (count >= HANDSHAKES_PER_ADDRESS_MAX) {
      this.#reject(socket, `the address already has ${count} unfinished handshakes`)
      return
    }
    this.#handshakes.set(socket, address)
    this.#handshakesByAddress.set(address, count + 1)
    socket.once('close', () => this.#endHandshake(socket))
    // `createServer` accepts only certificates, and uses contexts only for clients that send a host
    // name. This is the field in which it keeps the context for all others.
    Object.assign(this.#server, { _sharedCreds: this.#getContext() })
    this.#server.emit('connection', socket)
  }

  #endHandshake(socket: Socket): void {
    const address = this.#handshakes.get(socket)
    if (address === undefined) return
    this.#handshakes.delete(socket)
    const count = this.#handshakesByAddress.get(address)! - 1
    if (count === 0) this.#handshakesByAddress.delete(address)
    else this.#handshakesByAddress.set(address, count)
  }

  #reject(socket: Socket, reason: string): void {
    const key = this.#failures.has(reason) || this.#failures.size < REASONS_MAX ? reason : ''
    const warning =
      this.#failures.get(key) ?? new RepeatedWarning(this.#log, 'a TLS handshake failed')
    this.#failures.set(key, warning)
    // A TLS socket that Node has closed no longer knows its address.
    warning.report({ peer: getTcpSocket(socket).remoteAddress, reason })
    socket.destroy()
  }
}

function getTcpSocket(socket: Socket): Socket {
  return (socket as Socket & { _parent: Socket | null })._parent ?? socket
}
