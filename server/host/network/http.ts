/** HTTP requests and responses, with the same interface for HTTP/1 and HTTP/2. */

import type { Duplex, Readable, Writable } from 'node:stream'

/** The connection on which a request has arrived. */
export interface HttpCaller {
  /** Address of the client, for logs. */
  readonly peer: string
  /** Whether the connection uses TLS. */
  readonly isSecure: boolean
  /** The user that the client's certificate names. */
  readonly commonName: string | undefined
}

/** Options for {@link HttpRequest.acceptWebSocket}. */
export interface WebSocketOptions {
  /** The subprotocol to choose if the client offers it. */
  readonly protocol: string
  /** A larger message closes the connection. */
  readonly messageBytesMax: number
}

/** A request. The stream is its body. */
export interface HttpRequest extends Readable {
  readonly method?: string | undefined
  /** The path and the query. */
  readonly url?: string | undefined
  /** Names are in lower case. */
  readonly headers: Readonly<Record<string, string | undefined>>
  readonly caller: HttpCaller
  /**
   * Completes the handshake. Set only if the client asks for a WebSocket. The stream reads the bytes
   * of all messages, and sends each line that is written to it as a text message. Resolves with
   * undefined if the handshake fails.
   */
  readonly acceptWebSocket?: (options: WebSocketOptions) => Promise<Duplex | undefined>
  /**
   * Calls the listener if an HTTP/1 client ends its side of the connection before the response. The
   * client may be gone, or may still read.
   */
  readonly onHalfClose?: (listener: () => void) => void
}

/** A response. The stream is its body, and closes early if the client disconnects. */
export interface HttpResponse extends Writable {
  readonly headersSent: boolean
  setHeader(name: string, value: string): void
  /** Must be called before the body is written. */
  writeHead(status: number, headers?: Readonly<Record<string, string | number>>): void
}

/** Handles a request that is not a gRPC call. Must not throw. */
export type HttpHandler = (request: HttpRequest, response: HttpResponse) => void
