/**
 * Turns the headers of a request into a route, a deadline and metadata, or a reason to reject it.
 */

import type { Route } from '../../../../client/host/calls/service.js'
import type { Metadata } from '../../../../client/host/transport.js'
import { Status } from '../../../../client/wire/status.js'
import { type HeaderField, HpackDecoder } from '../frames/hpack-decoder.js'

/** The headers of a request. Requests with the same header block share one object. */
export interface RequestHeaders {
  /** Undefined if `rejection` is set. */
  readonly route: Route | undefined
  readonly path: string
  readonly metadata: Metadata
  /** Undefined if the request has no deadline. */
  readonly timeoutMs: number | undefined
  /** The `content-length`, in bytes. */
  readonly contentBytes: number | undefined
  readonly rejection: Rejection | undefined
}

/** Why a request is rejected. */
export type Rejection =
  | { readonly kind: 'malformed'; readonly reason: string }
  /** Not a gRPC request. */
  | HttpRejection
  | { readonly kind: 'grpc'; readonly status: Status; readonly details: string }

/** A rejection with an HTTP status. */
export interface HttpRejection {
  readonly kind: 'http'
  readonly status: number
}

/** Number of header blocks to cache for each connection. Clients call few methods at a time. */
const CACHED_BLOCKS_MAX = 4

const TIMEOUT = /^(\d{1,8})([HMSmun])$/
const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
}
/** The longest delay that `setTimeout` accepts. */
const TIMER_MS_MAX = 2_147_483_647

const PSEUDO_HEADERS = new Set([':method', ':scheme', ':path', ':authority'])
/** Headers of HTTP/1 connections, which HTTP/2 forbids. */
const CONNECTION_HEADERS = new Set([
  'connection',
  'proxy-connection',
  'keep-alive',
  'transfer-encoding',
  'upgrade',
])

/**
 * Reads the header blocks of one connection.
 *
 * Clients repeat their headers with each call. As long as the HPACK table does not change, the same
 * block has the same meaning, so the results for the last few blocks are cached.
 *
 * `:authority` is neither used nor checked: etcd's clients send their endpoint as it was
 * configured, such as `http://host:2379` or `#initially=[host:2379]`.
 */
export class RequestHeaderReader {
  readonly #routes: ReadonlyMap<string, Route>
  readonly #decoder = new HpackDecoder()
  #cache: { readonly block: Buffer; readonly headers: RequestHeaders }[] = []
  #cacheVersion = 0

  constructor(routes: ReadonlyMap<string, Route>) {
    this.#routes = routes
  }

  /** Reads the block from `from` to `end`. @throws {ConnectionError} if it is invalid. */
  read(bytes: Buffer, from: number, end: number): RequestHeaders {
    for (const { block, headers } of this.#cache)
      if (block.length === end - from && isEqualAt(block, bytes, from)) return headers
    const block = bytes.subarray(from, end)
    const headers = this.#interpret(this.#decoder.decode(block))
    if (this.#decoder.version !== this.#cacheVersion) {
      this.#cacheVersion = this.#decoder.version
      this.#cache = []
    } else {
      if (this.#cache.length === CACHED_BLOCKS_MAX) this.#cache.shift()
      this.#cache.push({ block: Buffer.from(block), headers })
    }
    return headers
  }

  /** Reads trailers, which this server ignores. Returns whether they are valid. */
  readTrailers(block: Buffer): boolean {
    // Trailers may change the table that cached blocks refer to.
    this.#cache = []
    return this.#decoder.decode(block).every(({ name }) => !name.startsWith(':'))
  }

  #interpret(fields: readonly HeaderField[]): RequestHeaders {
    // Has no prototype, since a client may send a header named `constructor`.
    const metadata: Record<string, string> = Object.create(null)
    let reason: string | undefined
    let hasRegular = false
    for (const { name, value } of fields) {
      if (name.startsWith(':')) {
        if (hasRegular || !PSEUDO_HEADERS.has(name) || name in metadata) reason = `invalid ${name}`
      } else {
        hasRegular = true
        if (/[A-Z]/.test(name)) reason = `upper-case header name ${name}`
        if (CONNECTION_HEADERS.has(name) || (name === 'te' && value !== 'trailers'))
          reason = `invalid ${name}`
      }
      metadata[name] = name in metadata ? `${metadata[name]},${value}` : value
    }
    const { ':method': method, ':path': path = '', ':scheme': scheme } = metadata
    if (method === undefined || scheme === undefined || path === '')
      reason ??= 'missing :method, :scheme or :path'
    const length = metadata['content-length']
    if (length !== undefined && !/^\d{1,15}$/.test(length)) reason ??= 'invalid content-length'
    const timeoutMs = parseTimeout(metadata['grpc-timeout'])
    const route = this.#routes.get(path)
    return {
      route,
      path,
      metadata,
      timeoutMs,
      contentBytes: length === undefined ? undefined : Number(length),
      rejection: this.#decoder.isTruncated
        ? { kind: 'http', status: 431 }
        : reason !== undefined
          ? { kind: 'malformed', reason }
          : findRejection(metadata, route, timeoutMs),
    }
  }
}

function findRejection(
  metadata: Metadata,
  route: Route | undefined,
  timeoutMs: number | undefined,
): Rejection | undefined {
  if (metadata[':method'] !== 'POST') return { kind: 'http', status: 405 }
  if (!/^application\/grpc($|[+;])/.test(metadata['content-type'] ?? ''))
    return { kind: 'http', status: 415 }
  if (Number.isNaN(timeoutMs))
    return { kind: 'grpc', status: Status.INTERNAL, details: 'malformed grpc-timeout' }
  if (route === undefined)
    return {
      kind: 'grpc',
      status: Status.UNIMPLEMENTED,
      details: describeUnknownMethod(metadata[':path'] ?? ''),
    }
  return undefined
}

/** Uses the wording of etcd's gRPC library. */
function describeUnknownMethod(path: string): string {
  const [, service, method] = /^\/(.+)\/([^/]*)$/.exec(path) ?? []
  if (service === undefined) return `malformed method name: ${JSON.stringify(path)}`
  return `unknown method ${method} for service ${service}`
}

/**
 * Parses a `grpc-timeout` into milliseconds; NaN if it is invalid. A timeout longer than a timer
 * can wait means no deadline.
 */
export function parseTimeout(text: string | undefined): number | undefined {
  if (text === undefined) return undefined
  const match = TIMEOUT.exec(text)
  if (match === null) return Number.NaN
  const timeoutMs = Math.ceil(Number(match[1]) * UNIT_MS[match[2]!]!)
  return timeoutMs > TIMER_MS_MAX ? undefined : timeoutMs
}

function isEqualAt(block: Buffer, bytes: Buffer, from: number): boolean {
  for (let i = 0; i < block.length; i++) if (block[i] !== bytes[from + i]) return false
  return true
}
