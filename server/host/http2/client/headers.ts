/** Encodes the headers of requests, and reads the status of responses. */

import { formatGrpcTimeout } from '../../../../client/host/calls/call-limits.js'
import type { CallOptions, Metadata } from '../../../../client/host/transport.js'
import { RpcError, Status } from '../../../../client/wire/status.js'
import type { HeaderField } from '../frames/hpack-decoder.js'
import { encodeLiteral } from '../frames/hpack-encoder.js'

const METHOD_POST = 0x83
const SCHEME_HTTP = 0x86
const SCHEME_HTTPS = 0x87

/** Headers that all requests of a channel have in common. */
export function encodeCommonHeaders(authority: string, isSecure: boolean): Buffer {
  return Buffer.concat([
    Buffer.from([METHOD_POST, isSecure ? SCHEME_HTTPS : SCHEME_HTTP]),
    encodeLiteral(':authority', authority),
  ])
}

const GRPC_HEADERS = Buffer.concat([
  encodeLiteral('content-type', 'application/grpc'),
  encodeLiteral('te', 'trailers'),
])

/**
 * Encodes the header block of a request.
 *
 * All fields are literals that are not added to the server's HPACK table. The same headers therefore
 * always have the same bytes, which our server recognizes without decoding them.
 *
 * @param common the result of {@link encodeCommonHeaders}.
 */
export function encodeRequestHeaders(
  common: Buffer,
  path: string,
  { metadata, timeoutMs }: CallOptions,
): Buffer {
  const parts = [common, encodeLiteral(':path', path), GRPC_HEADERS]
  const timeout = metadata?.['grpc-timeout'] ?? formatGrpcTimeout(timeoutMs)
  if (timeout !== undefined) parts.push(encodeLiteral('grpc-timeout', timeout))
  for (const name in metadata)
    if (name !== 'grpc-timeout') parts.push(encodeLiteral(name, metadata[name]!))
  return Buffer.concat(parts)
}

/** Converts header fields to metadata. Joins repeated fields with commas. */
export function toMetadata(fields: readonly HeaderField[]): Metadata {
  // Has no prototype, since a server may send a header named `constructor`.
  const metadata: Record<string, string> = Object.create(null)
  for (const { name, value } of fields)
    metadata[name] = name in metadata ? `${metadata[name]},${value}` : value
  return metadata
}

/** Whether these are the headers of a gRPC response, and not those of an HTTP server. */
export function isGrpcResponse(headers: Metadata): boolean {
  const type = headers['content-type'] ?? 'application/grpc'
  return headers[':status'] === '200' && type.startsWith('application/grpc')
}

/** gRPC status for HTTP statuses, as in gRPC's `http-grpc-status-mapping.md`. */
const HTTP_STATUS: Readonly<Record<string, Status>> = {
  400: Status.INTERNAL,
  401: Status.UNAUTHENTICATED,
  403: Status.PERMISSION_DENIED,
  404: Status.UNIMPLEMENTED,
  429: Status.UNAVAILABLE,
  502: Status.UNAVAILABLE,
  503: Status.UNAVAILABLE,
  504: Status.UNAVAILABLE,
}

/** Creates the error for a response that is not gRPC, such as a proxy's error page. */
export function createHttpError(headers: Metadata): RpcError {
  const status = headers[':status'] ?? 'none'
  const details = `the server did not respond with gRPC (HTTP status ${status}, content type ${headers['content-type'] ?? 'none'}); the address may not be the URL of a member`
  return new RpcError(HTTP_STATUS[status] ?? Status.UNKNOWN, details)
}

/** Returns the error in the trailers of a response; undefined if the call succeeded. */
export function readStatus(trailers: Metadata): RpcError | undefined {
  const status = trailers['grpc-status']
  if (status === '0') return undefined
  if (status === undefined)
    return new RpcError(
      Status.UNAVAILABLE,
      'the response ended without a gRPC status; the address may not be the URL of a member',
    )
  const code = Number(status)
  const isKnown = Number.isInteger(code) && code > 0 && code <= Status.UNAUTHENTICATED
  const details = percentDecode(trailers['grpc-message'] ?? '')
  return new RpcError(isKnown ? (code as Status) : Status.UNKNOWN, details)
}

/** Decodes a `grpc-message`. Returns it unchanged if it is not correctly encoded. */
function percentDecode(text: string): string {
  if (!text.includes('%')) return text
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}
