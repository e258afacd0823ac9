/** Serves an HTTP/2 request that is not a gRPC call. curl, Go and browsers send these over TLS. */

import { Readable, Writable } from 'node:stream'
import type { HttpHandler, HttpResponse } from '../../network/http.js'
import { encodeLiteral } from '../frames/hpack-encoder.js'
import { Call } from './call.js'
import type { RequestHeaders } from './request-headers.js'
import type { ResponseSender } from './response-sender.js'

const NO_BYTES: Buffer = Buffer.alloc(0)

/** Whether the headers are valid, but not those of a gRPC call. */
export function isHttpRequest({ rejection }: RequestHeaders): boolean {
  return rejection?.kind === 'http' && rejection.status !== 431
}

/** One request and its response. */
export class HttpCall extends Call {
  /** A single buffer, so that many tiny frames need no more memory than one large frame. */
  #unread = NO_BYTES
  #unreadBytes = 0
  #isReading = false
  #response: Writable | undefined
  readonly #body = new Readable({
    read: () => {
      this.#isReading = true
      this.#deliver()
    },
  })

  /** Passes the request to its handler. @param reset resets the stream. */
  start(handle: HttpHandler, sender: ResponseSender, reset: () => void): void {
    const { metadata, peer, commonName } = this
    const request = Object.assign(this.#body, {
      method: metadata[':method'],
      url: this.headers.path,
      headers: { host: metadata[':authority'], ...metadata },
      caller: { peer, isSecure: true, commonName },
    })
    const response = new Http2Response(this, sender, reset)
    this.#response = response
    handle(request, response)
  }

  override get unreadBytes(): number {
    return this.#unreadBytes
  }

  /** Handles the next part of the body. */
  onMessage(bytes: Buffer, from: number, end: number): void {
    const size = this.#unreadBytes + end - from
    if (size > this.#unread.length)
      this.#unread = Buffer.concat([this.#unread], size + this.#unreadBytes)
    this.#unreadBytes += bytes.copy(this.#unread, this.#unreadBytes, from, end)
    this.#deliver()
  }

  onClientEnd(): void {
    this.#deliver()
  }

  override onClose(): void {
    this.#body.destroy()
    if (this.outcome === undefined) this.#response?.destroy()
  }

  #deliver(): void {
    if (!this.#isReading || (this.#unreadBytes === 0 && !this.hasClientEnded)) return
    const bytes = this.#unread.subarray(0, this.#unreadBytes)
    this.#unread = NO_BYTES
    this.#unreadBytes = 0
    this.#isReading = false
    this.connection.updateWindow(this)
    this.#body.push(bytes.length > 0 ? bytes : null)
  }
}

class Http2Response extends Writable implements HttpResponse {
  readonly #call: Call
  readonly #sender: ResponseSender
  readonly #headers = new Map<string, string>()

  constructor(call: Call, sender: ResponseSender, reset: () => void) {
    super({
      write(bytes: Buffer, _encoding, done) {
        if (bytes.length === 0 || call.metadata[':method'] === 'HEAD') done()
        else sender.sendHttpBody(call, bytes, () => done())
      },
      final(done) {
        sender.finish(call, undefined)
        done()
      },
      destroy(_error, done) {
        if (!call.isClosed) reset()
        done(null)
      },
    })
    this.#call = call
    this.#sender = sender
  }

  get headersSent(): boolean {
    return this.#call.hasSentHeaders
  }

  setHeader(name: string, value: string): void {
    this.#headers.set(name.toLowerCase(), value)
  }

  writeHead(status: number, headers: Readonly<Record<string, string | number>> = {}): void {
    for (const [name, value] of Object.entries(headers)) this.setHeader(name, String(value))
    const fields = [...this.#headers].map(([name, value]) => encodeLiteral(name, value))
    const block = Buffer.concat([encodeLiteral(':status', String(status)), ...fields])
    this.#sender.sendHttpHeaders(this.#call, block)
  }
}
