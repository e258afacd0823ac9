/**
 * Recognizes TLS failures by the error texts of Node, OpenSSL and grpc-js, and simplifies other
 * connection errors.
 */

import { recognizeCopies } from '../../copies.js'
import { ConclaveError } from '../../errors.js'
import { RpcError, Status } from '../../wire/status.js'

/**
 * Cause of an `RpcError` for a failed TLS handshake. Retrying would not help, so a call fails at
 * once if every endpoint has such a failure.
 */
export class TlsFailure extends ConclaveError {
  override readonly name = 'TlsFailure'

  constructor(reason: string) {
    super('tls', reason)
  }
}
recognizeCopies({ TlsFailure })

/** Creates the error for a connection that has failed because of TLS. */
export function createTlsFailure(reason: string): RpcError {
  return new RpcError(Status.UNAVAILABLE, reason, true, { cause: new TlsFailure(reason) })
}

/** Whether the connection has failed because of TLS. */
export function isTlsFailure(error: RpcError): boolean {
  return error.neverSent && error.cause instanceof TlsFailure
}

/** Texts that Node and OpenSSL use only for TLS errors. */
const TLS_ERROR_PATTERN =
  /certificate|altnames|self[- ]signed|unable to get [\w ]*issuer|ERR_TLS_|ERR_SSL_|SSL routines/i

/** OpenSSL's errors if the server's response is not TLS. */
const NOT_TLS_PATTERN = /wrong version number|packet length too long/i

/** Returns the reason if grpc-js reports a TLS failure; undefined otherwise. */
export function findTlsReason(details: string): string | undefined {
  if (NOT_TLS_PATTERN.test(details))
    return 'the server does not use TLS; use an address that begins with http://'
  if (!TLS_ERROR_PATTERN.test(details)) return undefined
  const alert = /\balert ([a-z ]+)/i.exec(details)
  if (alert !== null)
    return `the server refused the connection with the TLS alert '${alert[1]!.trim()}'; it may require a client certificate`
  return simplifyReason(details)
}

/** Returns why a connection has failed, without the text that grpc-js adds. */
export function simplifyReason(details: string): string {
  if (details.includes('Last error: Protocol error'))
    return 'the server does not speak HTTP/2; the address is not the client URL of a member'
  const reason = details
    .replace(/^No connection established\. Last error: (Error( \[\w+\])?: )?/, '')
    .replace(/\.? *(\([\dTZ:.-]+\)\.? *)?Resolution note:[\s\S]*$/, '')
    .trim()
  return reason
    .replace(/^connect ECONNREFUSED /, 'connection refused at ')
    .replace(/^connect ENOENT /, 'no socket at ')
    .replace(/^connect ETIMEDOUT /, 'no response from ')
    .replace(/^connect (?:EHOSTUNREACH|ENETUNREACH) /, 'no route to ')
    .replace(/^Name resolution failed for target dns:/, 'no address found for the host of ')
}

const MISMATCH_PATTERN =
  /Last error: Failed to connect|before secure TLS connection|ECONNRESET|write EPIPE|socket hang up|during the HTTP\/2 handshake|does not speak HTTP\/2/i

/**
 * Whether a connection was closed before both sides had agreed on a protocol. Perhaps only one of
 * them uses TLS.
 */
export function mayBeTlsMismatch(details: string): boolean {
  return MISMATCH_PATTERN.test(details)
}
