/** Opens sockets to servers: plain TCP, TLS and Unix sockets. */

import { connect as connectTcp, type Socket, type TcpNetConnectOpts } from 'node:net'
import type { GrpcAddress } from '../../../../client/host/grpc/address.js'
import { afterLookup } from '../../../../client/host/runtime/after-lookup.js'
import { connectTls, createTlsTarget, type TlsTarget } from '../../../../client/host/tls/connect.js'
import type { TlsOptions } from '../../../../client/host/transport.js'
import type { TlsConnector } from '../../tls/member-tls.js'

/** Opens sockets to one address. */
export class ClientSockets {
  readonly #address: { readonly path: string } | TcpNetConnectOpts
  /** Undefined for connections without TLS. */
  readonly #getTarget: (() => TlsTarget) | undefined

  /** @throws {Error} if the certificates or the key are not valid. */
  constructor(
    { target, secure, name, host, port }: GrpcAddress,
    tls: TlsOptions | TlsConnector = {},
  ) {
    this.#address = target.startsWith('unix:') ? { path: name } : { host, port, noDelay: true }
    if (!secure) return
    if (typeof tls === 'function') {
      this.#getTarget = () => tls(host)
      return
    }
    const tlsTarget = createTlsTarget(tls, host)
    this.#getTarget = () => tlsTarget
  }

  /**
   * Starts to connect. Data that is written in the meantime is sent afterwards.
   *
   * @param onAddress called when the lookup has ended, never synchronously.
   */
  open(onAddress: () => void): Socket {
    const address = this.#address
    const socket = connectTcp(address)
    afterLookup(socket, 'path' in address ? undefined : address.host, onAddress)
    return this.#getTarget === undefined ? socket : connectTls(socket, this.#getTarget())
  }
}

/** Returns why a socket has failed. */
export function describeSocketError(error: Error & { readonly hostname?: string }): string {
  if (error.hostname !== undefined) return `no address found for the host '${error.hostname}'`
  // If a host has several addresses, Node reports an error for each of them.
  return error instanceof AggregateError ? (error.errors[0] as Error).message : error.message
}
