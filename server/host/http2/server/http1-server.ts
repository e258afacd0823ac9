/** Serves the HTTP/1 connections of a listener with Node's HTTP server. */

import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { loadHttp } from '../../../../client/host/http/http-module.js'
import type { HttpCaller, HttpHandler, HttpRequest, WebSocketOptions } from '../../network/http.js'
import type { ServedConnection } from './served-connection.js'

const http = loadHttp()

/** Responds that the port is for gRPC. Handles all requests if a listener has no other handler. */
export const rejectHttpRequest: HttpHandler = (_request, response) => {
  response.writeHead(501, { 'Content-Type': 'text/plain; charset=utf-8', Connection: 'close' })
  response.end('This port speaks gRPC over HTTP/2.\n')
}

/** Responses to requests that cannot be parsed, by the code of Node's error. Default: 400. */
const ERROR_RESPONSES: Readonly<Record<string, string>> = {
  HPE_HEADER_OVERFLOW: '431 Request Header Fields Too Large',
  ERR_HTTP_REQUEST_TIMEOUT: '408 Request Timeout',
}

/** Time to send the headers of a request, or the rest of its body after the response. */
const SLOW_CLIENT_MS = 10_000
/** Time that a response may take after the client has ended its side of the connection. */
const HALF_CLOSED_MS = 5_000
/** Idle connections are closed after this time. Go's client closes its own after 90 s. */
const KEEP_ALIVE_MS = 120_000
/** Maximum number of requests that a client may send without waiting for their responses. */
const PIPELINED_REQUESTS_MAX = 128

/**
 * A request that counts as an upgrade only if it asks for a WebSocket. Java and `curl --http2` offer
 * an upgrade to HTTP/2 with ordinary requests, whose bodies Node would then not parse.
 */
class Http1Request extends http.IncomingMessage {
  declare offersUpgrade: boolean

  get upgrade(): boolean {
    return this.offersUpgrade && this.headers.upgrade?.toLowerCase() === 'websocket'
  }

  set upgrade(offersUpgrade: boolean) {
    this.offersUpgrade = offersUpgrade
  }
}

/** The state of a connection. */
interface Client {
  readonly caller: HttpCaller
  openRequests: number
  /** The response that is being written. */
  response?: ServerResponse
}

/** All HTTP/1 connections of a listener. */
export class Http1Server implements ServedConnection {
  readonly #server: Server<typeof Http1Request>
  readonly #handle: HttpHandler
  readonly #slowClientMs: number
  readonly #clients = new WeakMap<Socket, Client>()
  #isClosing = false

  constructor(handle: HttpHandler, slowClientMs = SLOW_CLIENT_MS) {
    this.#handle = handle
    this.#slowClientMs = slowClientMs
    this.#server = http.createServer({
      IncomingMessage: Http1Request,
      headersTimeout: slowClientMs,
      connectionsCheckingInterval: Math.ceil(slowClientMs / 2),
      keepAliveTimeout: KEEP_ALIVE_MS,
      // The body of a stream has no end. A handler that reads a body sets its own deadline.
      requestTimeout: 0,
    })
    // Otherwise, Node drops the responses to a client that has ended its side.
    Object.assign(this.#server, { httpAllowHalfOpen: true })
    this.#server.on('request', (request, response) => this.#onRequest(request, response))
    this.#server.on('upgrade', (request, _socket, head) => this.#onUpgrade(request, head))
    this.#server.on('clientError', ({ code = '' }: NodeJS.ErrnoException, socket) => {
      // The client does not speak HTTP at all.
      if (code === 'HPE_INVALID_METHOD' || !socket.writable) socket.destroy()
      else {
        const status = ERROR_RESPONSES[code] ?? '400 Bad Request'
        socket.end(`HTTP/1.1 ${status}\r\nConnection: close\r\n\r\n`, () => socket.destroy())
      }
    })
    // This server never listens itself. The event starts its timeouts for slow requests.
    this.#server.emit('listening')
  }

  readonly hasRequests = true

  /** Serves a connection whose bytes are still unread. */
  accept(socket: Socket, caller: HttpCaller): void {
    const client: Client = { caller, openRequests: 0 }
    this.#clients.set(socket, client)
    socket.allowHalfOpen = true
    socket.once('end', () => {
      // A client that has disconnected looks the same, so streams end at once and the rest soon.
      const { response, openRequests } = client
      if (openRequests === 0 || (response?.headersSent && !response.writableEnded)) socket.end()
      const timer = setTimeout(() => socket.destroySoon(), HALF_CLOSED_MS).unref()
      socket.once('close', () => clearTimeout(timer))
    })
    this.#server.emit('connection', socket)
  }

  check(): void {}

  /** Closes the connections without a request, and the others after their response. */
  close(): void {
    if (this.#isClosing) return
    this.#isClosing = true
    this.#server.close()
  }

  #onRequest(request: IncomingMessage, response: ServerResponse): void {
    const { socket } = request
    const client = this.#clients.get(socket)!
    if (++client.openRequests > PIPELINED_REQUESTS_MAX) socket.destroy()
    response.once('close', () => {
      client.openRequests--
      if (!request.complete && !socket.destroyed) this.#discardBody(request, socket)
      if (this.#isClosing) this.#server.closeIdleConnections()
    })
    const onHalfClose = (listener: () => void) => {
      if (socket.readableEnded) return listener()
      socket.once('end', listener)
      response.once('close', () => socket.off('end', listener))
    }
    const handle = () => {
      client.response = response
      this.#dispatch(request, response, { caller: client.caller, onHalfClose })
    }
    // Pipelined requests run in order. A queued response would not notice a disconnect either.
    if (response.socket === null) response.once('socket', () => queueMicrotask(handle))
    else handle()
  }

  /** Many clients read the response only after they have sent the whole body. */
  #discardBody(request: IncomingMessage, socket: Socket): void {
    const timer = setTimeout(() => socket.destroy(), this.#isClosing ? 0 : this.#slowClientMs)
    timer.unref()
    request.once('end', () => clearTimeout(timer)).resume()
  }

  /** Gives the handler a response too, with which it can decline the upgrade. */
  #onUpgrade(request: IncomingMessage, head: Buffer): void {
    const { socket } = request
    const { caller } = this.#clients.get(socket)!
    const response = new http.ServerResponse(request)
    try {
      response.assignSocket(socket)
    } catch {
      // The client has not waited for the response to an earlier request.
      socket.destroy()
      return
    }
    response.shouldKeepAlive = false
    response.once('finish', () => socket.destroySoon())
    socket.on('drain', () => response.emit('drain'))
    const acceptWebSocket = async (options: WebSocketOptions) =>
      (await import('../../network/websocket-ws.js')).acceptWebSocket(request, head, options)
    this.#dispatch(request, response, { caller, acceptWebSocket })
  }

  #dispatch(
    request: IncomingMessage,
    response: ServerResponse,
    fields: Partial<HttpRequest>,
  ): void {
    // A target in absolute form, as clients send it to proxies, overrides the header (RFC 9112).
    const [, host, rest] = /^https?:\/\/(?:[^/?]*@)?([^/?]+)\/?(.*)$/i.exec(request.url ?? '') ?? []
    if (host !== undefined) {
      request.url = `/${rest}`
      request.headers.host = host
    }
    this.#handle(Object.assign(request, fields) as HttpRequest, response)
  }
}
