/**
 * Credentials for grpc-js channels, with and without TLS.
 *
 * The credentials that grpc-js provides have two defects: a connection attempt stays open when the
 * channel closes, which keeps the process alive, and IP addresses are passed to TLS as server
 * names, which the standard forbids.
 */

import '../bundled-require.js'

import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { CallCredentials, ChannelCredentials, type experimental } from '@grpc/grpc-js'
import { connectTls, createTlsTarget, type TlsTarget } from '../tls/connect.js'
import type { TlsOptions } from '../transport.js'
import { ConnectingSockets } from './connecting-sockets.js'

/** Called with each socket that has connected and, with TLS, has been verified. */
type OnSocket = (socket: Socket, secured?: TLSSocket) => void

/** Credentials for a channel without TLS. */
export class PlainCredentials extends ChannelCredentials {
  /** When grpc-js first had an address to connect to. */
  lookedUpAtMs: number | undefined
  readonly #port: number
  readonly #onSocket: OnSocket

  /** @param port the port that the channel connects to. */
  constructor(port: number, onSocket: OnSocket) {
    super()
    this.#onSocket = onSocket
    this.#port = port
  }

  override _isSecure(): boolean {
    return false
  }

  override _equals(other: ChannelCredentials): boolean {
    return other === this
  }

  override _createSecureConnector(
    _target: unknown,
    _options: unknown,
    callCredentials: CallCredentials = CallCredentials.createEmpty(),
  ): experimental.SecureConnector {
    this.lookedUpAtMs ??= performance.now()
    const connecting = new ConnectingSockets(this.#port)
    return {
      connect: async (socket) => {
        this.#onSocket(socket)
        return { socket, secure: false }
      },
      async waitForReady() {
        connecting.expectSocket()
      },
      getCallCredentials: () => callCredentials,
      destroy: () => connecting.close(),
    }
  }
}

/** Credentials for a channel with TLS. */
export class TlsCredentials extends ChannelCredentials {
  /** When grpc-js first had an address to connect to. */
  lookedUpAtMs: number | undefined
  /** Settings of the connections, if they have a client certificate. */
  readonly mutualTls: TlsTarget | undefined
  readonly #target: TlsTarget
  readonly #port: number
  readonly #onSocket: OnSocket

  /**
   * @param host host name of the endpoint.
   * @param port port of the endpoint.
   * @throws {Error} if the certificates or the key are not valid.
   */
  constructor(tls: TlsOptions, host: string, port: number, onSocket: OnSocket) {
    super()
    this.#onSocket = onSocket
    this.#port = port
    this.#target = createTlsTarget(tls, host)
    this.mutualTls = tls.cert === undefined ? undefined : this.#target
  }

  override _isSecure(): boolean {
    return true
  }

  override _equals(other: ChannelCredentials): boolean {
    return other === this
  }

  override _createSecureConnector(
    _target: unknown,
    _options: unknown,
    callCredentials: CallCredentials = CallCredentials.createEmpty(),
  ): experimental.SecureConnector {
    const handshakes = new Set<TLSSocket>()
    this.lookedUpAtMs ??= performance.now()
    const connecting = new ConnectingSockets(this.#port)
    let isDestroyed = false
    return {
      connect: (socket) => {
        if (isDestroyed) return Promise.reject(new Error('the channel is closed'))
        return this.#handshake(socket, handshakes)
      },
      async waitForReady() {
        connecting.expectSocket()
      },
      getCallCredentials: () => callCredentials,
      destroy() {
        isDestroyed = true
        connecting.close()
        for (const handshake of handshakes) handshake.destroy()
      },
    }
  }

  #handshake(
    socket: Socket,
    handshakes: Set<TLSSocket>,
  ): Promise<experimental.SecureConnectResult> {
    return new Promise((resolve, reject) => {
      const secured = connectTls(socket, this.#target, () => {
        handshakes.delete(secured)
        this.#onSocket(socket, secured)
        resolve({ socket: secured, secure: true })
      })
      handshakes.add(secured)
      // Not `once`: a later error without a listener would be thrown.
      secured.on('error', (error) => {
        handshakes.delete(secured)
        reject(error)
      })
      secured.once('close', () => {
        handshakes.delete(secured)
        reject(new Error('the connection closed during the TLS handshake'))
      })
    })
  }
}
