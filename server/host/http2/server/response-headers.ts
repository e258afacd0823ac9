/**
 * Encodes the headers of failed calls. They are literals, so the client's HPACK table stays the
 * same.
 */

import type { RpcError } from '../../../../client/wire/status.js'
import { encodeLiteral } from '../frames/hpack-encoder.js'

const STATUS_200 = Buffer.from([0x88])
/** Longer error messages are truncated, since clients refuse headers of more than a few KiB. */
const DETAILS_CHARS_MAX = 4096

/**
 * Encodes the trailers of a failed call.
 *
 * @param isFirst whether no headers have been sent yet. If so, the result includes them.
 */
export function encodeErrorTrailers(error: RpcError, isFirst: boolean): Buffer {
  const trailers = [
    encodeLiteral('grpc-status', String(error.code)),
    encodeLiteral('grpc-message', percentEncode(error.details.slice(0, DETAILS_CHARS_MAX))),
  ]
  if (!isFirst) return Buffer.concat(trailers)
  return Buffer.concat([STATUS_200, encodeLiteral('content-type', 'application/grpc'), ...trailers])
}

/** Encodes the headers of a response to a request that is not a gRPC call. */
export function encodeHttpStatus(status: number): Buffer {
  return Buffer.concat([
    encodeLiteral(':status', String(status)),
    encodeLiteral('content-type', 'text/plain; charset=utf-8'),
  ])
}

/** Percent-encodes `%`, and the UTF-8 bytes of all characters that are not printable ASCII. */
function percentEncode(text: string): string {
  if (/^[ -$&-~]*$/.test(text)) return text
  let encoded = ''
  for (const byte of Buffer.from(text)) {
    const isPlain = byte >= 0x20 && byte <= 0x7e && byte !== 0x25
    encoded += isPlain
      ? String.fromCharCode(byte)
      : `%${byte.toString(16).toUpperCase().padStart(2, '0')}`
  }
  return encoded
}
