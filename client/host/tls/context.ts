/** Creates the TLS contexts in which OpenSSL verifies the other side. */

import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls'

/** The own certificate and protocol settings, and the authorities for the other side. */
export interface TlsContext {
  readonly secureContext: SecureContext
  /** In PEM format. Empty if the context trusts those that Node trusts. */
  readonly authorities: readonly string[]
}

/**
 * Creates a context that trusts each certificate in `ca`, even one that is not self-signed. Without
 * `ca`, it trusts the authorities that Node trusts.
 *
 * @throws {Error} if the own certificate or its key is not valid.
 */
export function createVerifyingContext(
  options: SecureContextOptions,
  ca: string | Uint8Array | undefined,
): TlsContext {
  const authorities = splitCertificates(ca ?? '')
  const trust = ca ? { ca: authorities, allowPartialTrustChain: true } : {}
  return { secureContext: createSecureContext({ ...options, ...trust }), authorities }
}

/** Returns each certificate of a PEM text on its own, so that a damaged one hides no other. */
export function splitCertificates(pem: string | Uint8Array): string[] {
  const text = Buffer.from(pem).toString()
  return [...text.matchAll(/-----BEGIN (?:X509 )?CERTIFICATE-----([^-]*)-----END /g)]
    .map(([, base64]) => base64!.replace(/\s/g, '').replace(/.{1,64}/g, '$&\n'))
    .map((lines) => `-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n`)
}
