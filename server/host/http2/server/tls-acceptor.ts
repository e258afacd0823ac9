/** The TLS side of a listener: its certificate, and the handshakes of its clients. */

import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import type { Log } from '../../../../client/host/log.js'
import type { TlsContext } from '../../../../client/host/tls/context.js'
import { verifyCertificate } from '../../../../client/host/tls/verify.js'
import { RepeatedWarning } from '../../log/repeated-warning.js'
import type { ListenTlsOptions } from '../../network/listener.js'
import { createTlsContext } from '../../tls/context.js'

/** Protocols for ALPN. grpc-go refuses servers that do not choose one. */
const ALPN_PROTOCOLS = ['h2', 'http/1.1']

/** Maximum number of unfinished handshakes from one address. */
const HANDSHAKES_PER_ADDRESS_MAX = 1_000

/** Called after a successful handshake and verification, with the TCP connection as well. */
type OnSecure = (socket: TLSSocket, tcpSocket: Socket, commonName: string | undefined) => void

/**
 * A part of a socket that Node's own TLS server uses, and that has no public equivalent. Any
 * version of Node may drop it.
 */
interface ServerSocket extends TLSSocket {
  /** Makes the socket emit the errors that occur after the handshake, which closes it sooner. */
  _releaseControl?(): void
}

/**
 * Turns TCP connections into TLS connections. The caller closes those whose handshake takes too
 * long.
 */
export class TlsAcceptor {
  readonly #getContext: () => TlsContext
  readonly #requiresCertificate: boolean
  readonly #verifyClient: ListenTlsOptions['verifyClient']
  readonly #onSecure: OnSecure
  readonly #failures: RepeatedWarning
  /** The remote address of each unfinished handshake. */
  readonly #handshakes = new Map<Socket, string>()
  readonly #handshakesByAddress = new Map<string, number>()

  /** @throws {TypeError} if the certificate or the key is not valid. */
  constructor(
    { certificate, requireClientCertificate, verifyClient }: ListenTlsOptions,
    log: Log,
    onSecure: OnSecure,
  ) {
    let hasClientCa = false
    if (typeof certificate === 'function') this.#getContext = certificate
    else {
      const context = createTlsContext(certificate)
      hasClientCa = certificate.clientCa !== undefined
      this.#getContext = () => context
    }
    this.#requiresCertificate = requireClientCertificate ?? hasClientCa
    this.#verifyClient = verifyClient
    this.#onSecure = onSecure
    this.#failures = new RepeatedWarning(log, 'a TLS handshake failed')
  }

  /** Starts the handshake on a TCP connection. */
  accept(socket: Socket): void {
    const address = socket.remoteAddress ?? 'unix'
    const count = this.#handshakesByAddress.get(address) ?? 0
    if (count >= HANDSHAKES_PER_ADDRESS_MAX) {
      this.#report(`the address already has ${count} unfinished handshakes`, address)
      socket.destroy()
      return
    }
    this.#handshakes.set(socket, address)
    this.#handshakesByAddress.set(address, count + 1)
    socket.once('close', () => this.#endHandshake(socket))
    this.#handshake(socket).then(
      ({ secured, commonName }) => {
        this.#endHandshake(socket)
        if (!secured.destroyed) this.#onSecure(secured, socket, commonName)
      },
      (error: Error) => this.#report(error.message, address),
    )
  }

  /** Nothing reads from the TLS socket before this resolves. */
  async #handshake(socket: Socket) {
    const context = this.#getContext()
    // Node's TLS server takes no prepared context. On a bare socket, `rejectUnauthorized` only sends
    // an alert to clients without a certificate, so `verifyCertificate` must refuse the others.
    const secured = new TLSSocket(socket, {
      isServer: true,
      secureContext: context.secureContext,
      ALPNProtocols: ALPN_PROTOCOLS,
      requestCert: this.#requiresCertificate,
      rejectUnauthorized: true,
    }) as ServerSocket
    try {
      await new Promise((resolve, reject) => {
        secured.once('secure', () => {
          secured._releaseControl?.()
          secured.disableRenegotiation()
          resolve(undefined)
        })
        secured.once('close', () => reject(socket.errored ?? new Error('socket hang up')))
        secured.on('error', (error) => {
          reject(error)
          secured.destroy()
        })
      })
      if (!this.#requiresCertificate) return { secured, commonName: undefined }
      const certificate = verifyCertificate(secured, context)
      return { secured, commonName: await this.#verifyClient?.(certificate, secured) }
    } catch (error) {
      secured.destroy()
      throw error
    }
  }

  #endHandshake(socket: Socket): void {
    const address = this.#handshakes.get(socket)
    if (address === undefined) return
    this.#handshakes.delete(socket)
    const count = this.#handshakesByAddress.get(address)! - 1
    if (count === 0) this.#handshakesByAddress.delete(address)
    else this.#handshakesByAddress.set(address, count)
  }

  #report(reason: string, peer: string): void {
    this.#failures.report({ peer, reason }, reason)
  }
}
