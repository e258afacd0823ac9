/** Sets of trusted certificates: those of a CA file, and those that Node trusts. */

import { readFileSync } from 'node:fs'
import tls from 'node:tls'
import { type Certificate, parseCertificate } from './certificate.js'

/** Trusted certificates, by subject. They need not be self-signed. */
export type Authorities = ReadonlyMap<string, readonly Certificate[]>

const PEM_CERTIFICATE = /-----BEGIN (?:X509 )?CERTIFICATE-----([^-]*)-----END /g

let defaultAuthorities: Authorities | undefined

/** Parses the certificates in a PEM text. Skips those that are not valid, as Go does. */
export function parseAuthorities(pem: string | Uint8Array): Authorities {
  const authorities = new Map<string, Certificate[]>()
  for (const [, base64] of Buffer.from(pem).toString().matchAll(PEM_CERTIFICATE)) {
    const certificate = parseIfValid(Buffer.from(base64!, 'base64'))
    if (certificate === undefined) continue
    const { subject } = certificate
    authorities.set(subject, [...(authorities.get(subject) ?? []), certificate])
  }
  return authorities
}

/** Returns the authorities that Node trusts and can list. It cannot list OpenSSL's directory. */
export function getDefaultAuthorities(): Authorities {
  defaultAuthorities ??= parseAuthorities(listDefaultCertificates().join('\n'))
  return defaultAuthorities
}

/** Returns the same in PEM format. */
export function listDefaultCertificates(): string[] {
  const { getCACertificates } = tls as { getCACertificates?: () => string[] }
  return (getCACertificates ?? listWithoutApi)()
}

/** Whether Node trusts OpenSSL's directory instead of its own list. */
export function usesOpensslStore(): boolean {
  const { node_use_openssl_ca: isBuiltSo } = process.config.variables as Record<string, unknown>
  const flags = `${process.execArgv} ${process.env.NODE_OPTIONS}`
  return Boolean(isBuiltSo) || /--use.openssl.ca/.test(flags)
}

/** For Node before 22.15. */
function listWithoutApi(): string[] {
  const { NODE_EXTRA_CA_CERTS } = process.env
  const bundled = usesOpensslStore() ? [] : [...tls.rootCertificates]
  try {
    return NODE_EXTRA_CA_CERTS ? [...bundled, readFileSync(NODE_EXTRA_CA_CERTS, 'utf8')] : bundled
  } catch {
    // Node has warned about the file.
    return bundled
  }
}

function parseIfValid(der: Buffer): Certificate | undefined {
  try {
    return parseCertificate(der)
  } catch {
    return undefined
  }
}
