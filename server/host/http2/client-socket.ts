/** Opens sockets to servers: plain TCP, TLS and Unix sockets. */

import { connect as connectTcp, type Socket, type TcpNetConnectOpts } from 'node:net'
import { type ConnectionOptions, connect as connectTls, createSecureContext } from 'node:tls'
import type { GrpcAddress } from '../../../client/host/address-grpc.js'
import { secureContextOptions } from '../../../client/host/environment-node.js'
import { createTlsConnectOptions } from '../../../client/host/tls-connect-options.js'
import type { TlsOptions } from '../../../client/host/transport.js'
import type { TlsConnector } from '../tls/member-tls.js'

/** Opens sockets to one address. */
export class ClientSockets {
  readonly #address: { readonly path: string } | TcpNetConnectOpts
  /** Undefined for connections without TLS. */
  readonly #getTlsOptions: (() => ConnectionOptions) | undefined

  /** @throws {Error} if the certificates or the key are not valid. */
  constructor(
    { target, secure, name, host, port }: GrpcAddress,
    tls: TlsOptions | TlsConnector = {},
  ) {
    this.#address = target.startsWith('unix:') ? { path: name } : { host, port, noDelay: true }
    if (!secure) return
    if (typeof tls === 'function') {
      this.#getTlsOptions = () => tls(host)
      return
    }
    const context = createSecureContext(secureContextOptions(tls))
    this.#getTlsOptions = () => createTlsConnectOptions(context, tls, host)
  }

  /** Starts to connect. Data that is written in the meantime is sent afterwards. */
  open(): Socket {
    const socket = connectTcp(this.#address)
    if (this.#getTlsOptions === undefined) return socket
    const secured = connectTls({ ...this.#getTlsOptions(), socket })
    socket.on('error', (error) => secured.destroy(error))
    return secured
  }
}

/** Returns why a socket has failed. */
export function describeSocketError(error: Error & { readonly hostname?: string }): string {
  if (error.hostname !== undefined) return `no address found for the host '${error.hostname}'`
  // If a host has several addresses, Node reports an error for each of them.
  return error instanceof AggregateError ? (error.errors[0] as Error).message : error.message
}
