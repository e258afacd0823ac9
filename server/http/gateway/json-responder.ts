/** Sends the results and errors of a call as JSON, no faster than the client reads them. */

import type { Writable } from 'node:stream'
import { type Clock, nextTurn } from '../../../client/host/clock.js'
import { type RpcError, Status } from '../../../client/wire/status.js'
import type { HttpResponse } from '../../host/network/http.js'
import { JSON_HEADERS, send } from '../responses.js'
import { encodeJson, PART_CHARS } from './json/encoder.js'

/** A client is disconnected if it stops reading a large unary response for this long. */
export const WRITE_TIMEOUT_MS = 60_000

/** The HTTP status of each gRPC status. Default 500. */
const HTTP_STATUSES: { readonly [Code in Status]?: number } = {
  [Status.CANCELLED]: 499,
  [Status.INVALID_ARGUMENT]: 400,
  [Status.DEADLINE_EXCEEDED]: 504,
  [Status.NOT_FOUND]: 404,
  [Status.ALREADY_EXISTS]: 409,
  [Status.PERMISSION_DENIED]: 403,
  [Status.RESOURCE_EXHAUSTED]: 429,
  [Status.FAILED_PRECONDITION]: 400,
  [Status.ABORTED]: 409,
  [Status.OUT_OF_RANGE]: 400,
  [Status.UNIMPLEMENTED]: 501,
  [Status.UNAVAILABLE]: 503,
  [Status.UNAUTHENTICATED]: 401,
}
const RESULT_HEADERS = { ...JSON_HEADERS, 'Grpc-Metadata-Content-Type': 'application/grpc' }

/** The output of one call. Wait for each message before you send the next. */
export class JsonResponder {
  readonly #output: Writable
  /** Undefined for a WebSocket, which has no status and no headers. */
  readonly #response: HttpResponse | undefined
  readonly #clock: Clock
  #charsSincePause = 0
  #resume = () => {}

  constructor(output: HttpResponse | Writable, clock: Clock) {
    this.#output = output
    this.#response = 'writeHead' in output ? output : undefined
    this.#clock = clock
    output.on('drain', () => this.#resume()).on('close', () => this.#resume())
  }

  /** Sends the response of a unary call. @param pieces see {@link encodeJson}. */
  async sendResponse(type: string, pieces: readonly Uint8Array[]): Promise<void> {
    const parts = encodeJson(type, pieces)
    while (!this.#output.destroyed) {
      const { done, value } = parts.next()
      if (done) return this.#end(200, RESULT_HEADERS, value)
      const timeout = this.#clock.after(WRITE_TIMEOUT_MS, () => this.#output.destroy())
      await this.#write(value)
      timeout.cancel()
    }
  }

  /** Sends the error of a unary call, or of a stream that has not started. */
  sendError(error: RpcError): void {
    if (error.code === Status.UNAUTHENTICATED)
      this.#response?.setHeader('Www-Authenticate', error.details.replace(/[^ -~]/g, '?'))
    this.#end(HTTP_STATUSES[error.code] ?? 500, JSON_HEADERS, formatError(error))
  }

  /** Sends a message of a stream as one line. */
  async sendResult(type: string, message: Uint8Array): Promise<void> {
    const parts = encodeJson(type, [message])
    for (let start = '{"result":'; !this.#output.destroyed; start = '') {
      const { done, value } = parts.next()
      if (done) return this.#write(`${start}${value}}\n`)
      await this.#write(start + value)
    }
  }

  /** Ends a stream, with a line for the error if there is one. */
  endStream(error: RpcError | undefined): void {
    if (this.#output.destroyed) return
    if (error === undefined) this.#writeHead(200, {})
    else {
      this.#writeHead(HTTP_STATUSES[error.code] ?? 500, JSON_HEADERS)
      this.#output.write(`{"error":${formatError(error)}}\n`)
    }
    this.#output.end()
  }

  async #write(text: string): Promise<void> {
    this.#writeHead(200, RESULT_HEADERS)
    if (!this.#output.write(text) && !this.#output.destroyed)
      await new Promise<void>((resolve) => {
        this.#resume = resolve
      })
    this.#charsSincePause += text.length
    if (this.#charsSincePause < PART_CHARS) return
    this.#charsSincePause = 0
    await nextTurn(this.#clock)
  }

  #writeHead(status: number, headers: Readonly<Record<string, string>>): void {
    if (this.#response?.headersSent === false) this.#response.writeHead(status, headers)
  }

  #end(status: number, headers: Readonly<Record<string, string>>, text: string): void {
    if (this.#output.destroyed) return
    if (this.#response === undefined) this.#output.end(`${text}\n`)
    else if (this.#response.headersSent) this.#output.end(text)
    else send(this.#response, status, headers, text)
  }
}

function formatError({ code, details }: RpcError): string {
  return JSON.stringify({ code, message: details || undefined })
}
