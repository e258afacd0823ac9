/** Writes responses with the headers that all of them need, and turns errors into responses. */

import type { OutgoingHttpHeaders, ServerResponse } from 'node:http'
import { ConclaveError, type ErrorCode, type Log } from '../../client/index.js'
import { messageOf } from '../../client/internal.js'
import type { ApiFailure } from '../api/protocol.js'

/** A connection that takes no data for this long is closed. */
const STALL_MS_MAX = 30_000

const POLICY = [
  "default-src 'none'",
  ...['script', 'style', 'img', 'connect'].map((kind) => `${kind}-src 'self'`),
  ...['base-uri', 'form-action', 'frame-ancestors'].map((name) => `${name} 'none'`),
  "require-trusted-types-for 'script'",
].join('; ')

const HEADERS: OutgoingHttpHeaders = {
  'cache-control': 'no-store',
  'content-security-policy': POLICY,
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
}

const STATUSES: Partial<Record<ErrorCode, number>> = {
  'invalid-argument': 400,
  unauthenticated: 401,
  'permission-denied': 403,
  'not-found': 404,
  compacted: 410,
  closed: 503,
}

/** A request that the dashboard itself refuses. */
export class Refusal extends Error {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message)
  }
}

/** Sends a whole response. */
export function send(
  response: ServerResponse,
  status: number,
  headers: OutgoingHttpHeaders,
  body: Buffer = Buffer.alloc(0),
): void {
  if (response.destroyed || response.headersSent) return
  response.setTimeout(STALL_MS_MAX, () => response.destroy())
  response.writeHead(status, { ...HEADERS, ...headers, 'content-length': body.length }).end(body)
}

/** Sends a value as JSON, with bigints as decimal strings. */
export function sendJson(response: ServerResponse, status: number, value: unknown): void {
  const text = JSON.stringify(value, (_, one) => (typeof one === 'bigint' ? String(one) : one))
  send(response, status, { 'content-type': 'application/json' }, Buffer.from(text))
}

/** Sends an error. One that is neither ours nor the cluster's goes only to the log. */
export function sendError(response: ServerResponse, error: unknown, log: Log): void {
  const fail = (status: number, failure: ApiFailure) => sendJson(response, status, failure)
  if (error instanceof Refusal) fail(error.status, { code: 'refused', message: error.message })
  else if (error instanceof ConclaveError) {
    const { code, message, transient } = error
    fail(STATUSES[code] ?? (transient ? 503 : 409), { code, message })
  } else {
    log.error(`A request to the dashboard failed: ${messageOf(error)}`)
    fail(500, { code: 'unknown', message: 'The request failed. See the log of the dashboard.' })
  }
}
