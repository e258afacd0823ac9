/** Sends HTTP responses with the headers that etcd uses. */

import type { HttpRequest, HttpResponse } from '../host/network/http.js'

export type { HttpRequest, HttpResponse }

type Headers = Readonly<Record<string, string>>

/** Headers of plain text. */
export const TEXT_HEADERS: Headers = { 'Content-Type': 'text/plain; charset=utf-8' }
/** Headers of JSON. */
export const JSON_HEADERS: Headers = { 'Content-Type': 'application/json' }

/** Sends a complete response. */
export function send(
  response: HttpResponse,
  status: number,
  headers: Headers,
  body: string | Uint8Array,
): void {
  response.writeHead(status, { ...headers, 'Content-Length': Buffer.byteLength(body) })
  response.end(body)
}

/** Sends `text` and a line feed as plain text, like Go's `http.Error`. */
export function sendError(
  response: HttpResponse,
  status: number,
  text: string,
  headers: Headers = {},
): void {
  const all = { ...TEXT_HEADERS, 'X-Content-Type-Options': 'nosniff', ...headers }
  send(response, status, all, `${text}\n`)
}
