/** Reads environment variables and files, and checks certificates, for the client's options. */

import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createSecureContext, type SecureContextOptions } from 'node:tls'
import type { TlsOptions } from './transport.js'

/** Environment variables. An empty one counts as absent. */
export type Environment = Readonly<Record<string, string | undefined>>

/** Returns the environment variables of this process. */
export function processEnvironment(): Environment {
  return process.env
}

/** Reads a file. @throws {Error} if the file cannot be read. */
export function readFile(path: string): Uint8Array {
  return readFileSync(path)
}

/** Converts the own certificate and its key to the form that Node expects. */
export function secureContextOptions({ cert, key }: TlsOptions): SecureContextOptions {
  return {
    ...(cert !== undefined && { cert: toPem(cert) }),
    ...(key !== undefined && { key: toPem(key) }),
  }
}

/** Checks that the certificates and the key are valid. @throws {Error} with OpenSSL's message. */
export function checkTls(tls: TlsOptions): void {
  // Connections ignore an invalid CA, and then trust no server.
  if (tls.ca !== undefined) new X509Certificate(toPem(tls.ca))
  createSecureContext(secureContextOptions(tls))
}

function toPem(text: string | Uint8Array): string | Buffer {
  return typeof text === 'string'
    ? text
    : Buffer.from(text.buffer, text.byteOffset, text.byteLength)
}
