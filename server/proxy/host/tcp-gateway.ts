/** A TCP proxy that passes each connection to the next available member, without reading it. */

import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { type GrpcAddress, parseAddress } from '../../../client/host/grpc/address.js'
import type { Log } from '../../../client/host/log.js'
import { afterLookup } from '../../../client/host/runtime/after-lookup.js'
import { connectTls } from '../../../client/host/tls/connect.js'
import type { TlsContext } from '../../../client/host/tls/context.js'
import { describeSocketError } from '../../host/http2/client/socket.js'
import { RepeatedWarning } from '../../host/log/repeated-warning.js'
import { reachesListener } from './own-address.js'

const CONNECTIONS_MAX = 10_000
const SOCKET_OPTIONS = {
  allowHalfOpen: true,
  noDelay: true,
  keepAlive: true,
  keepAliveInitialDelay: 30_000,
}

/** Options for {@link TcpGateway}. */
export interface TcpGatewayOptions {
  readonly endpoints: readonly string[]
  /** Time for which a failed endpoint is tried only after all others. */
  readonly retryDelayMs: number
  readonly connectTimeoutMs: number
  /** If set, an endpoint must show a certificate of these authorities before each connection. */
  readonly getAuthorities: (() => TlsContext) | undefined
  readonly log: Log
}

/** The proxy of `conclave gateway start`. */
export class TcpGateway {
  readonly #options: TcpGatewayOptions
  /** The least recently used endpoint comes first. */
  readonly #endpoints: { readonly address: GrpcAddress; avoidUntilMs: number }[]
  readonly #sockets = new Set<Socket>()
  readonly #server = createServer(SOCKET_OPTIONS, (socket) => void this.#serve(this.#track(socket)))

  constructor(options: TcpGatewayOptions) {
    this.#options = options
    this.#endpoints = options.endpoints.map((one) => ({
      address: parseAddress(one),
      avoidUntilMs: 0,
    }))
    this.#server.maxConnections = CONNECTIONS_MAX
  }

  /** Starts to listen. Returns the address with the actual port. @throws the system's error. */
  async listen(address: string): Promise<string> {
    await once(this.#server.listen(toSocketAddress(parseAddress(address))), 'listening')
    const refusals = new RepeatedWarning(this.#options.log, 'refused a connection')
    this.#server.on('drop', () => refusals.report({ reason: `${CONNECTIONS_MAX} are open` }))
    this.#server.on('error', (error) => refusals.report({ reason: error.message }))
    return address.replace(/:0$/, `:${(this.#server.address() as AddressInfo).port}`)
  }

  /** Closes the listener and all connections. */
  async close(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy()
    await new Promise((resolve) => this.#server.close(resolve))
  }

  async #serve(client: Socket): Promise<void> {
    const { log, retryDelayMs } = this.#options
    const untried = new Set(this.#endpoints)
    while (untried.size > 0 && !client.destroyed) {
      const left = this.#endpoints.filter((one) => untried.has(one))
      const endpoint = left.find((one) => one.avoidUntilMs <= performance.now()) ?? left[0]!
      untried.delete(endpoint)
      this.#endpoints.push(...this.#endpoints.splice(this.#endpoints.indexOf(endpoint), 1))
      try {
        join(client, await this.#connect(endpoint.address))
        if (endpoint.avoidUntilMs > 0)
          log.info('activated endpoint', { endpoint: endpoint.address.name })
        endpoint.avoidUntilMs = 0
        return
      } catch (error) {
        if (endpoint.avoidUntilMs === 0)
          log.warn('deactivated endpoint', {
            endpoint: endpoint.address.name,
            reason: describeSocketError(error as Error),
          })
        endpoint.avoidUntilMs = performance.now() + retryDelayMs
      }
    }
    client.destroy()
  }

  async #connect(address: GrpcAddress): Promise<Socket> {
    const socket = this.#track(connect({ ...toSocketAddress(address), ...SOCKET_OPTIONS }))
    // Checked before connecting: even a connection that closes at once would start the next one.
    socket.on('lookup', (_, ip: string | undefined) => {
      const own = this.#server.address() as AddressInfo | null
      if (ip && own?.port === address.port && reachesListener(ip, own.address))
        socket.destroy(new Error(`${ip} is the proxy's own address`))
    })
    try {
      await this.#waitFor(socket, 'connect', toSocketAddress(address).host)
      await this.#verify(address, socket.remoteAddress ?? address.host)
      return socket
    } catch (error) {
      socket.destroy()
      throw error
    }
  }

  /** The client's own handshake is opaque, so this uses a second connection to the same address. */
  async #verify(address: GrpcAddress, ip: string): Promise<void> {
    const authorities = this.#options.getAuthorities?.()
    if (authorities === undefined) return
    const socket = this.#track(connect(toSocketAddress({ ...address, host: ip })))
    const target = { context: authorities, name: address.host }
    const probe: Socket = this.#track(connectTls(socket, target, () => probe.emit('verified')))
    await this.#waitFor(probe, 'verified')
    probe.resume().destroySoon()
  }

  /** @param host a name that the socket looks up first, which the time limit does not cover. */
  async #waitFor(socket: Socket, event: string, host?: string): Promise<void> {
    const { connectTimeoutMs } = this.#options
    const giveUp = () => socket.destroy(new Error(`no connection within ${connectTimeoutMs} ms`))
    let timer: NodeJS.Timeout | undefined
    afterLookup(socket, host, () => {
      timer = setTimeout(giveUp, connectTimeoutMs).unref()
    })
    await once(socket, event).finally(() => clearTimeout(timer))
  }

  #track(socket: Socket): Socket {
    this.#sockets.add(socket)
    return socket.on('error', () => {}).on('close', () => this.#sockets.delete(socket))
  }
}

/** Copies in both directions. When one socket closes, the other closes once its data is sent. */
function join(client: Socket, member: Socket): void {
  for (const [from, to] of [
    [client, member],
    [member, client],
  ] as const) {
    if (from.destroyed) to.destroy()
    from.on('close', (hadError) => (hadError ? to.destroy() : to.destroySoon())).pipe(to)
  }
}

function toSocketAddress({ target, name, host, port }: GrpcAddress) {
  return target.startsWith('unix:')
    ? { path: name }
    : { host: host === 'localhost' ? '127.0.0.1' : host, port }
}
