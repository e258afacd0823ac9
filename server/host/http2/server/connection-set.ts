/** Accepts the connections to one address, and closes them. */

import type { Socket } from 'node:net'
import type { ServiceTable } from '../../../../client/host/calls/service.js'
import type { Log } from '../../../../client/host/log.js'
import { RpcError, Status } from '../../../../client/wire/status.js'
import { RepeatedWarning } from '../../log/repeated-warning.js'
import { ConnectionLimiter } from '../../network/connection-limiter.js'
import type { HttpHandler } from '../../network/http.js'
import type { ListenOptions } from '../../network/listener.js'
import { FlushScheduler } from '../frames/flush-scheduler.js'
import { PREFACE } from '../frames/frames.js'
import { Connection, type ConnectionOptions } from './connection.js'
import { Http1Server, rejectHttpRequest } from './http1-server.js'
import { formatRemoteAddress } from './remote-address.js'
import type { ServedConnection } from './served-connection.js'
import { SLOW_READERS_INTERVAL_MS, SlowReaders } from './slow-readers.js'
import { TlsAcceptor } from './tls-acceptor.js'

/** Interval of the checks for stalled clients. */
const CHECK_INTERVAL_MS = 20_000
/** The operating system starts to probe a connection after this time without data. */
const TCP_KEEP_ALIVE_MS = 30_000
/**
 * While connections are being refused, connections that have not sent a request within this time
 * are closed to make room for others.
 */
const IDLE_MS = 10_000
/** Time within which a client must finish its TLS handshake and send its first bytes. */
const OPENING_TIMEOUT_MS = 10_000
/** Time that a refused client has to send its request and read the response. */
const REFUSAL_TIMEOUT_MS = 1_000
/** After the grace period, connections get this long to write their last frames. */
const FINAL_WRITE_MS = 50
/**
 * A client whose connection was closed during the start tries the other protocol to find the
 * reason. For this long, that causes no warning.
 */
const DIAGNOSIS_MS = 2_000

const REFUSAL_TEXT = 'too many connections: the server has reached its limit'

interface Client {
  readonly acceptedMs: number
  /** The error for the first request, if the client is refused. */
  readonly refusal: RpcError | undefined
  readonly openingTimeout: NodeJS.Timeout
  /** Undefined until the client has shown its protocol. */
  connection?: ServedConnection
}

/** The connections to one address. */
export class ConnectionSet {
  #options: ConnectionOptions
  #isServing = false
  #diagnosisEndMs = Number.NEGATIVE_INFINITY
  readonly #limiter: ConnectionLimiter
  readonly #hold: ListenOptions['holdConnection']
  readonly #http: HttpHandler | undefined
  readonly #http1: Http1Server
  readonly #tls: TlsAcceptor | undefined
  readonly #allowsPlainText: boolean
  readonly #protocolMismatches: RepeatedWarning
  /** Keyed by TCP connection, oldest first. */
  readonly #clients = new Map<Socket, Client>()
  readonly #checks: readonly NodeJS.Timeout[]

  /** @throws {TypeError} if the TLS settings are not valid. */
  constructor(options: ListenOptions, isSecure: boolean, log: Log) {
    const { filesKept = 0, connectionsMax, requestBytesMax, tls, url } = options
    if (isSecure && tls === undefined)
      throw new TypeError(`cannot listen on ${url} without a TLS certificate`)
    this.#options = {
      routes: new Map(),
      requestBytesMax,
      limits: options.limits,
      log,
      scheduler: new FlushScheduler(),
      abuseWarning: new RepeatedWarning(log, 'closed a connection that exceeded a limit of HTTP/2'),
    }
    this.#limiter = new ConnectionLimiter(filesKept, log, connectionsMax)
    this.#hold = options.holdConnection
    this.#http = options.http
    this.#http1 = new Http1Server(options.http ?? rejectHttpRequest)
    this.#allowsPlainText = !isSecure || options.allowsPlainText === true
    if (isSecure)
      this.#tls = new TlsAcceptor(tls!, log, (socket, tcpSocket, commonName) => {
        const client = this.#clients.get(tcpSocket)
        if (client === undefined) socket.destroy()
        else detectProtocol(socket, (protocol) => this.#serve(socket, client, protocol, commonName))
      })
    this.#protocolMismatches = new RepeatedWarning(
      log,
      isSecure
        ? `a client without TLS connected to ${url}, which requires it`
        : `a client with TLS connected to ${url}, which does not support it`,
    )
    const slowReaders = new SlowReaders(log)
    this.#checks = [
      setInterval(() => {
        for (const { connection } of this.#clients.values()) connection?.check()
      }, CHECK_INTERVAL_MS).unref(),
      setInterval(
        () => slowReaders.check(this.#http2Connections()),
        SLOW_READERS_INTERVAL_MS,
      ).unref(),
    ]
  }

  /** Starts serving new connections. Until this is called, they are closed immediately. */
  serve(services: ServiceTable): void {
    const routes = new Map(services.map((route) => [route.method.path, route]))
    this.#options = { ...this.#options, routes }
    this.#isServing = true
  }

  accept(socket: Socket): void {
    if (!this.#isServing) {
      this.#diagnosisEndMs = performance.now() + DIAGNOSIS_MS
      socket.destroy()
      return
    }
    const admission = this.#limiter.admit(socket, this.#clients.size)
    if (admission !== 'serve') this.#dropIdle()
    if (admission === 'drop') {
      socket.destroy()
      return
    }
    const held =
      admission === 'refuse'
        ? new RpcError(Status.UNAVAILABLE, REFUSAL_TEXT)
        : this.#hold?.(formatRemoteAddress(socket), () => socket.destroy())
    const client: Client = {
      acceptedMs: performance.now(),
      refusal: held instanceof RpcError ? held : undefined,
      openingTimeout: setTimeout(() => {
        socket.destroy(new Error(`not finished within ${OPENING_TIMEOUT_MS / 1000} s`))
      }, OPENING_TIMEOUT_MS),
    }
    this.#clients.set(socket, client)
    socket.once('close', () => {
      clearTimeout(client.openingTimeout)
      this.#clients.delete(socket)
      if (typeof held === 'function') held()
    })
    socket.setKeepAlive(true, TCP_KEEP_ALIVE_MS)
    if (client.refusal) destroyAfter(socket, REFUSAL_TIMEOUT_MS)
    detectProtocol(socket, (protocol) => {
      if (protocol === 'tls' && this.#tls !== undefined) this.#tls.accept(socket)
      else if (protocol !== 'tls' && this.#allowsPlainText) this.#serve(socket, client, protocol)
      else this.#rejectMismatch(socket, protocol)
    })
  }

  /**
   * Gives open calls `graceMs` to finish, then closes all connections.
   *
   * @param closed resolves when the server has closed its last connection.
   */
  async close(graceMs: number, closed: Promise<void>): Promise<void> {
    this.#http1.close()
    for (const [socket, { connection }] of this.#clients) {
      if (connection === undefined) socket.destroy()
      else connection.close()
    }
    const cut = setTimeout(() => {
      for (const socket of this.#clients.keys()) socket.destroy()
    }, graceMs + FINAL_WRITE_MS)
    await closed
    clearTimeout(cut)
    for (const interval of this.#checks) clearInterval(interval)
  }

  /** After {@link close}: resolves when no connection accepts calls any more. */
  async waitForLastRequests(): Promise<void> {
    await Promise.all([...this.#http2Connections()].map((each) => each.waitForLastRequest()))
  }

  *#http2Connections(): Iterable<Connection> {
    for (const { connection } of this.#clients.values())
      if (connection instanceof Connection) yield connection
  }

  #serve(socket: Socket, client: Client, protocol: Protocol, commonName?: string): void {
    const { refusal } = client
    const isSecure = 'encrypted' in socket
    clearTimeout(client.openingTimeout)
    if (protocol === 'http2') {
      // As in etcd, HTTP/2 without TLS is only for gRPC.
      const http = isSecure ? this.#http : undefined
      client.connection = new Connection(socket, { ...this.#options, refusal, commonName, http })
    } else if (refusal) respondHttp1(socket, '503 Service Unavailable', refusal.details)
    else {
      client.connection = this.#http1
      const peer = formatRemoteAddress(socket)
      this.#http1.accept(socket, { peer, isSecure, commonName })
    }
    socket.resume()
  }

  /** Closes the connection of a client that uses TLS on a port without it, or vice versa. */
  #rejectMismatch(socket: Socket, protocol: Protocol): void {
    if (performance.now() > this.#diagnosisEndMs)
      this.#protocolMismatches.report({ peer: socket.remoteAddress })
    // TLS clients cannot read the response either, but report that the server does not use TLS.
    if (protocol === 'http2') socket.destroy()
    else if (protocol === 'tls')
      respondHttp1(socket, '400 Bad Request', 'This port does not use TLS: use http://.')
    else respondHttp1(socket, '400 Bad Request', 'This port uses TLS: use https://.')
    socket.resume()
  }

  /** Makes room for another client: closes the oldest connection that has never sent a request. */
  #dropIdle(): void {
    const now = performance.now()
    for (const [socket, { acceptedMs, connection }] of this.#clients) {
      if (now - acceptedMs <= IDLE_MS) return
      if (connection?.hasRequests) continue
      socket.destroy()
      return
    }
  }
}

function destroyAfter(socket: Socket, ms: number): void {
  const timer = setTimeout(() => socket.destroy(), ms)
  socket.once('close', () => clearTimeout(timer))
}

/** Sends an HTTP/1 response and closes the connection. */
function respondHttp1(socket: Socket, status: string, text: string): void {
  destroyAfter(socket, REFUSAL_TIMEOUT_MS)
  const headers = [
    `HTTP/1.1 ${status}`,
    'Content-Type: text/plain; charset=utf-8',
    `Content-Length: ${Buffer.byteLength(text) + 1}`,
    'Connection: close',
  ]
  socket.end(`${headers.join('\r\n')}\r\n\r\n${text}\n`)
}

/** First byte of a TLS connection: the record type of the client's hello message. */
const TLS_HANDSHAKE = 0x16

/** The protocol that a client uses. Anything that is neither TLS nor HTTP/2 counts as HTTP/1. */
type Protocol = 'http1' | 'http2' | 'tls'

/**
 * Calls `onDetected` when a connection has shown its protocol. The socket is then paused, and
 * delivers all its bytes again, except for the preface of HTTP/2.
 */
function detectProtocol(socket: Socket, onDetected: (protocol: Protocol) => void): void {
  let received: Buffer = Buffer.alloc(0)
  const onData = (bytes: Buffer): void => {
    received = received.length === 0 ? bytes : Buffer.concat([received, bytes])
    const protocol = findProtocol(received)
    if (protocol === undefined) return
    socket.off('data', onData)
    socket.pause()
    const unread = protocol === 'http2' ? received.subarray(PREFACE.length) : received
    if (unread.length > 0) socket.unshift(unread)
    onDetected(protocol)
  }
  socket.on('data', onData)
  socket.on('error', () => socket.destroy())
}

/** Returns undefined if more bytes are needed. */
function findProtocol(received: Buffer): Protocol | undefined {
  if (received[0] === TLS_HANDSHAKE) return 'tls'
  const length = Math.min(received.length, PREFACE.length)
  if (!received.subarray(0, length).equals(PREFACE.subarray(0, length))) return 'http1'
  return length === PREFACE.length ? 'http2' : undefined
}
