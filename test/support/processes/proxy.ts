/** A TCP proxy on loopback that assigns each connection to a {@link Link}. */

import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { type Link, resetSocket } from './link.js'

/**
 * Finds the link for a connection by its remote port. If it returns undefined, the connection is
 * refused.
 */
export type FindLink = (
  fromPort: number,
  proxyPort: number,
) => Link | undefined | Promise<Link | undefined>

/** A proxy for one port. */
export class TcpProxy {
  readonly #server: Server
  readonly #targetPort: number
  readonly #findLink: FindLink
  readonly #sockets = new Set<Socket>()

  /** Listens on a free port and forwards to `targetPort`. */
  static async open(targetPort: number, findLink: FindLink): Promise<TcpProxy> {
    const proxy = new TcpProxy(targetPort, findLink)
    await new Promise<void>((resolve, reject) => {
      proxy.#server.once('error', reject)
      proxy.#server.listen(0, '127.0.0.1', resolve)
    })
    return proxy
  }

  private constructor(targetPort: number, findLink: FindLink) {
    this.#targetPort = targetPort
    this.#findLink = findLink
    const options = { pauseOnConnect: true, allowHalfOpen: true, noDelay: true }
    this.#server = createServer(options, (socket) => void this.#accept(socket))
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}`
  }

  /** Resets all connections and stops listening. */
  async close(): Promise<void> {
    for (const socket of this.#sockets) resetSocket(socket)
    await new Promise((resolve) => this.#server.close(resolve))
  }

  async #accept(socket: Socket): Promise<void> {
    this.#sockets.add(socket)
    socket.once('close', () => this.#sockets.delete(socket))
    socket.on('error', () => {})
    const link = await this.#findLink(socket.remotePort ?? 0, this.port)
    if (socket.destroyed) return
    if (link === undefined) socket.resetAndDestroy()
    else link.accept(socket, this.#targetPort)
  }
}
