/** Pairs a TLS context of OpenSSL with the authorities that verify the other side. */

import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls'
import { type Authorities, parseAuthorities } from './x509/authorities.js'
import { readEncoded } from './x509/der.js'

/** The own certificate and protocol settings, and the authorities for the other side. */
export interface TlsContext {
  readonly secureContext: SecureContext
  /** Undefined: those that Node trusts. */
  readonly authorities: Authorities | undefined
}

/**
 * Creates a context that trusts the certificates in `ca`, or without it those that Node trusts.
 *
 * @throws {Error} if the own certificate or its key is not valid.
 */
export function createVerifyingContext(
  options: SecureContextOptions,
  ca: string | Uint8Array | undefined,
): TlsContext {
  const authorities = ca ? parseAuthorities(ca) : undefined
  // OpenSSL names the authorities to clients, and completes the own chain from them. It gets all or
  // none, because clients withhold a certificate whose authority is missing from a list of names.
  const secureContext = createSecureContext({
    ...options,
    ca: authorities && (confusesOpenssl(authorities) ? [] : toPem(authorities)),
  })
  return { secureContext, authorities }
}

/**
 * Whether the authorities have one of two forms that occur in rotations. With two keys under one
 * name, OpenSSL may try the wrong one, which ends a handshake that arrives in several packets. With
 * authorities that have signed each other, Node's `getPeerCertificate` never returns.
 */
function confusesOpenssl(authorities: Authorities): boolean {
  return [...authorities].some(([name, certificates]) => {
    const keys = certificates.map(({ publicKey }) => readEncoded(publicKey))
    if (keys.some((key) => !key.equals(keys[0]!))) return true
    const above = new Set(certificates.map(({ issuer }) => issuer))
    above.delete(name)
    for (const each of above)
      for (const { issuer } of authorities.get(each) ?? []) above.add(issuer)
    return above.has(name)
  })
}

function toPem(authorities: Authorities): string[] {
  return [...authorities.values()]
    .flat()
    .map(({ der }) => der.toString('base64').replace(/.{1,64}/g, '$&\n'))
    .map((lines) => `-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n`)
}
