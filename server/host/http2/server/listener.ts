/** Listens for gRPC clients: HTTP/2 on plain and TLS sockets, without Node's http2 module. */

import { stat, unlink } from 'node:fs/promises'
import { connect, createServer, type Server } from 'node:net'
import type { ServiceTable } from '../../../../client/host/calls/service.js'
import { parseAddress } from '../../../../client/host/grpc/address.js'
import { type Log, silentLog } from '../../../../client/host/log.js'
import type { Listener, ListeningServer, ListenOptions } from '../../network/listener.js'
import { ConnectionSet } from './connection-set.js'

/** Options for {@link Http2Listener}. */
export interface Http2ListenerOptions {
  /** Default: none. */
  readonly log?: Log
}

/** Listens on TCP ports and Unix sockets. */
export class Http2Listener implements Listener {
  readonly #log: Log

  constructor({ log = silentLog }: Http2ListenerOptions = {}) {
    this.#log = log
  }

  /**
   * Listens on an address.
   *
   * @throws an error with code `EADDRINUSE` or `EACCES`, or a `TypeError` for an invalid URL or
   *   certificate.
   */
  async listen(
    options: ListenOptions,
    services: ServiceTable | Promise<ServiceTable>,
  ): Promise<ListeningServer> {
    const { target, secure } = parseAddress(options.url)
    const connections = new ConnectionSet(options, secure, this.#log)
    const address = toSocketAddress(target)
    if ('path' in address) await removeStaleSocket(address.path)
    const reusePort = options.reusePort === true && !('path' in address)
    if (services instanceof Promise)
      services.then(
        (table) => connections.serve(table),
        () => {},
      )
    else connections.serve(services)
    const server = createServer({ noDelay: true }, (socket) => connections.accept(socket))
    const port = await bind(server, { ...address, reusePort }, options.url).catch((error) => {
      void connections.close(0, Promise.resolve())
      throw error
    })
    return {
      url: options.url.replace(/:0(\/?)$/, `:${port}$1`),
      close: (graceMs) => {
        const closed = new Promise<void>((resolve) => server.close(() => resolve()))
        return connections.close(graceMs, closed)
      },
      waitForLastRequests: () => connections.waitForLastRequests(),
    }
  }
}

type SocketAddress = { readonly host: string; readonly port: number } | { readonly path: string }

/**
 * Converts a gRPC target to a socket address. `localhost` is the IPv4 loopback address, as in Go.
 */
function toSocketAddress(target: string): SocketAddress {
  if (target.startsWith('unix:')) return { path: target.slice('unix:'.length) }
  const [, host, port] = /^dns:(.*):(\d+)$/.exec(target)!
  const bare = host!.replace(/^\[(.*)\]$/, '$1')
  return { host: bare === 'localhost' ? '127.0.0.1' : bare, port: Number(port) }
}

/** Binds the server. Returns its port, or 0 for a Unix socket. */
function bind(
  server: Server,
  address: SocketAddress & { readonly reusePort: boolean },
  url: string,
): Promise<number> {
  return new Promise((resolve, reject) => {
    const onError = (error: NodeJS.ErrnoException): void => {
      const text = `cannot listen on ${url}: ${error.message}`
      reject(Object.assign(new Error(text, { cause: error }), { code: error.code }))
    }
    server.once('error', onError)
    server.listen(address, () => {
      server.off('error', onError)
      const bound = server.address()
      resolve(typeof bound === 'object' && bound !== null ? bound.port : 0)
    })
  })
}

/** Deletes a Unix socket file if no process listens on it, as after a kill. */
async function removeStaleSocket(path: string): Promise<void> {
  const found = await stat(path).catch(() => undefined)
  if (found?.isSocket() && !(await isListening(path))) await unlink(path)
}

function isListening(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path)
    socket.once('connect', () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', (error: NodeJS.ErrnoException) => resolve(error.code !== 'ECONNREFUSED'))
  })
}
