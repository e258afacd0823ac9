/**
 * Closes the connections of a server without losing a request.
 *
 * From the start of closing, each HTTP/1 response has `Connection: close`, so a busy client ends its
 * connection by itself. Once the server has stopped listening, HTTP/2 sessions get a GOAWAY, and
 * connections without a running request are closed when they have been quiet for a moment.
 */

import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http'
import {
  constants,
  type Http2ServerResponse,
  type Http2Session,
  type Http2Stream,
} from 'node:http2'
import { Server, Socket } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import type { Clock } from '../../../client/index.js'
import { nextTurn, readProperty, sleep } from '../../../client/internal.js'

/** How long a connection stays open for another request after a response, in milliseconds. */
const KEEP_ALIVE_MS = 500
/** How long a WebSocket, an event stream or an unfinished request must be quiet, in milliseconds. */
const QUIET_MS = 1_000
/** How long they may stay active after the server has stopped listening, in milliseconds. */
const ACTIVE_MS_MAX = 3_000
const CHECK_INTERVAL_MS = 50
/** Connections that are checked in one turn of the event loop. */
const SLICE_CONNECTIONS = 100

/** A request over HTTP/2. It has a `response` only in Node's compatibility API. */
interface Exchange {
  headers?: IncomingHttpHeaders
  response?: Http2ServerResponse
}

interface Connection {
  socket: Socket
  session?: Http2Session
  streams?: Map<Http2Stream, Exchange>
  /** The last response, until it has been sent. */
  response?: ServerResponse | undefined
  /** Bytes in both directions at the last check, and when to close if there are no more. */
  bytes: number
  closesAtMs: number
}

/** Returns the protocol with which clients must call a server. */
export function detectProtocol(server: unknown): 'http' | 'https' {
  return server instanceof TlsServer ? 'https' : 'http'
}

/** The connections of a server from `node:http`, `node:https`, `node:http2`, `node:tls` or `node:net`. */
export class ServerConnections {
  readonly #server: Server
  readonly #clock: Clock
  /** By their addresses, which TCP socket, TLS socket and HTTP/2 session have in common. */
  readonly #connections = new Map<string | Socket, Connection>()
  readonly #ended = new AbortController()
  #isClosing = false

  /** Starts tracking. Returns undefined for an object that is not one of Node's servers. */
  static track(server: unknown, clock: Clock): ServerConnections | undefined {
    return server instanceof Server ? new ServerConnections(server, clock) : undefined
  }

  private constructor(server: Server, clock: Clock) {
    this.#server = server
    this.#clock = clock
    for (const socket of findOpenSockets(server)) this.#add(socket)
    this.#listen('connection', (socket: Socket) => this.#add(socket))
    this.#listen('secureConnection', (socket: Socket) => {
      this.#add(socket).socket = socket
    })
    this.#listen('session', (session: Http2Session) => this.#addSession(session))
    this.#listen('stream', (stream: Http2Stream, headers: IncomingHttpHeaders) =>
      this.#addStream(stream, { headers }),
    )
    // On an HTTP/2 server, the first listener for requests would turn on the compatibility API.
    if (!('updateSettings' in server) || server.listenerCount('request') > 0)
      this.#listen(
        'request',
        (request: IncomingMessage, response: ServerResponse | Http2ServerResponse) => {
          if (request.httpVersionMajor === 1)
            this.#addResponse(request.socket, response as ServerResponse)
          else if ('stream' in response) this.#addStream(response.stream, { response })
        },
      )
  }

  /** Whether a request may be running. */
  get isBusy(): boolean {
    return this.#connections.values().some((one) => this.#isInUse(one, undefined))
  }

  /**
   * Closes connections until {@link end}. The owner of the server makes it stop listening.
   *
   * @param isIdle whether the program's own requests have ended, such as those on WebSockets.
   *   Undefined if the program does not report that.
   */
  async close(isIdle: () => boolean | undefined): Promise<void> {
    const { signal } = this.#ended
    this.#isClosing = true
    this.#suspendClosingByNode()
    let deadlineMs = Number.POSITIVE_INFINITY
    while (!signal.aborted) {
      const nowMs = this.#clock.now()
      // Reads the requests that have arrived while the event loop was blocked.
      await nextTurn(this.#clock)
      const isStopped = !this.#server.listening
      if (isStopped) deadlineMs = Math.min(deadlineMs, nowMs + ACTIVE_MS_MAX)
      let count = 0
      for (const connection of this.#connections.values()) {
        const { socket, session } = connection
        refuseKeepAlive(findResponse(connection))
        this.#recordActivity(connection)
        if (isStopped) session?.close()
        const isDue = isStopped && nowMs >= Math.min(connection.closesAtMs, deadlineMs)
        if (isDue && isIdle() !== false) cancelEventStreams(connection)
        if (isDue && !this.#isInUse(connection, isIdle())) socket.destroy()
        if (++count % SLICE_CONNECTIONS === 0) await nextTurn(this.#clock)
      }
      await sleep(this.#clock, CHECK_INTERVAL_MS, signal)
    }
  }

  /** Stops tracking. If the server no longer listens, destroys the connections that are left. */
  end(): void {
    this.#ended.abort()
    if (!this.#server.listening)
      for (const { socket, session } of this.#connections.values()) {
        session?.destroy()
        socket.destroy()
      }
    this.#connections.clear()
  }

  #isInUse(connection: Connection, isIdle: boolean | undefined): boolean {
    const { socket, session } = connection
    if (isIdle === false) return true
    if (session !== undefined) return !session.destroyed || socket.writableLength > 0
    const response = findResponse(connection)
    if (response !== undefined) return !servesEvents(response)
    // In another protocol than HTTP, a quiet client may be waiting for its response.
    const isHttp = 'setTimeout' in this.#server
    return !isHttp && isIdle === undefined && socket.bytesRead > 0
  }

  #recordActivity(connection: Connection, quietMs = QUIET_MS): void {
    const bytes = connection.socket.bytesRead + (connection.socket.bytesWritten ?? 0)
    if (bytes === connection.bytes) return
    connection.bytes = bytes
    connection.closesAtMs = this.#clock.now() + quietMs
  }

  /**
   * Node's `close()` calls this method, which cuts a connection whose next request is on its way, or
   * whose response is still in the buffer.
   */
  #suspendClosingByNode(): void {
    const [server, name] = [this.#server, 'closeIdleConnections']
    const method = readProperty(server, name)
    if (method === undefined) return
    Reflect.set(server, name, () => {})
    this.#onEnd(() => Reflect.set(server, name, method))
  }

  #add(socket: Socket): Connection {
    const key = identify(socket)
    let connection = this.#connections.get(key)
    if (connection === undefined) {
      connection = { socket, bytes: -1, closesAtMs: 0 }
      if (!socket.destroyed) this.#connections.set(key, connection)
      socket.once('close', () => this.#connections.delete(key))
    }
    return connection
  }

  #addSession(session: Http2Session): Connection | undefined {
    const connection = session.destroyed
      ? undefined
      : this.#connections.get(identify(session.socket))
    if (connection !== undefined) connection.session = session
    return connection
  }

  #addStream(stream: Http2Stream, exchange: Exchange): void {
    const connection = stream.session && this.#addSession(stream.session)
    if (connection === undefined) return
    connection.streams ??= new Map()
    const { streams } = connection
    if (!streams.has(stream)) stream.once('close', () => streams.delete(stream))
    streams.set(stream, { ...streams.get(stream), ...exchange })
  }

  #addResponse(socket: Socket, response: ServerResponse): void {
    // Test tools emit requests that have no real socket.
    if (!(socket instanceof Socket)) return
    const connection = this.#add(socket)
    connection.response = response
    if (this.#isClosing) refuseKeepAlive(response)
    response.once('close', () => {
      if (connection.response === response) connection.response = undefined
      this.#recordActivity(connection, KEEP_ALIVE_MS)
    })
  }

  #listen(event: string, listener: Parameters<Server['off']>[1]): void {
    this.#server.prependListener(event, listener)
    this.#onEnd(() => this.#server.off(event, listener))
  }

  #onEnd(undo: () => unknown): void {
    this.#ended.signal.addEventListener('abort', undo)
  }
}

function identify(socket: Socket): string | Socket {
  const { remoteAddress, remotePort, localAddress } = socket
  return remotePort === undefined ? socket : `${remoteAddress} ${remotePort} ${localAddress}`
}

/** Finds the connections from before the tracking. Node has no documented way to list them. */
function findOpenSockets(server: Server): Socket[] {
  const handles = (process as { _getActiveHandles?(): unknown[] })._getActiveHandles?.() ?? []
  return handles.filter(
    (one): one is Socket => one instanceof Socket && readProperty(one, 'server') === server,
  )
}

/** Node's own field covers requests from before the tracking, and those of `checkContinue`. */
function findResponse({ response, socket }: Connection): ServerResponse | undefined {
  return response ?? (readProperty(socket, '_httpMessage') as ServerResponse | null) ?? undefined
}

function refuseKeepAlive(response: ServerResponse | undefined): void {
  if (response?.headersSent === false) response.setHeader('Connection', 'close')
}

function servesEvents(response: ServerResponse): boolean {
  const { method, headers } = response.req
  // Node keeps the headers of `writeHead` only as the text that it sends.
  const sent = /^content-type:(.*)/im.exec(String(readProperty(response, '_header')))?.[1]
  const type = sent ?? response.getHeader('content-type')
  return isEventStream(method, type, response.headersSent && headers.accept)
}

/** The other streams of the session go on. */
function cancelEventStreams({ streams }: Connection): void {
  for (const [stream, { headers, response }] of streams ?? []) {
    const sent = Object.entries(stream.sentHeaders ?? {})
    const type =
      sent.find(([name]) => name.toLowerCase() === 'content-type')?.[1] ??
      response?.getHeader('content-type')
    if (isEventStream(headers?.[':method'], type, sent.length > 0 && headers?.accept))
      stream.close(constants.NGHTTP2_CANCEL)
  }
}

/**
 * Whether a response serves an `EventSource`, which never ends and reconnects by itself.
 *
 * @param types its content type and, once it has begun, the type that its request accepts.
 */
function isEventStream(method: unknown, ...types: unknown[]): boolean {
  return method === 'GET' && types.some((type) => /^\s*text\/event-stream/i.test(String(type)))
}
