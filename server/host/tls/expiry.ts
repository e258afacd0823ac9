/** Finds out when certificates expire, for a member's metrics and for `conclave doctor`. */

import { X509Certificate } from 'node:crypto'
import { splitCertificates } from '../../../client/host/tls/context.js'
import type { MemberConfig } from '../../config/config.js'

/** The period in which a certificate is valid, in milliseconds since 1970. */
export interface Validity {
  readonly notBeforeMs: number
  readonly notAfterMs: number
}

/** A certificate with its dates. */
export interface DatedCertificate extends Validity {
  readonly x509: X509Certificate
}

/** A certificate chain and trusted authorities, in PEM format. */
export interface CertificateTexts {
  readonly cert?: string | Uint8Array | undefined
  readonly clientCa?: string | Uint8Array | undefined
}

/** The connections that a certificate serves. A member opens those of `peer-client` itself. */
export type CertificateUse = 'client' | 'peer' | 'peer-client'

/** For each member, functions that return what a new connection would use. */
const inUse = new WeakMap<object, Map<CertificateUse, () => CertificateTexts>>()

/** Parsing a large CA file takes too long to repeat it for each request of the metrics. */
const parsed = new WeakMap<CertificateTexts, ReturnType<typeof readValidities>>()

/** Adds certificates to the result of {@link listValidities}. @param member its {@link MemberConfig}. */
export function trackCertificates(
  member: object,
  use: CertificateUse,
  getCurrent: () => CertificateTexts,
): void {
  inUse.getOrInsert(member, new Map()).set(use, getCurrent)
}

/** Lists the certificates that a member uses now. The kind of an authority ends with `-ca`. */
export function listValidities(member: MemberConfig): [kind: string, Validity][] {
  return [...(inUse.get(member) ?? [])].flatMap(([use, getCurrent]) => {
    const texts = getCurrent()
    if (!parsed.has(texts)) parsed.set(texts, readValidities(texts))
    const { own, authority } = parsed.get(texts)!
    const found: [string, Validity][] = own ? [[use, own]] : []
    // Both directions between peers share one CA file.
    return authority && use !== 'peer-client' ? [...found, [`${use}-ca`, authority]] : found
  })
}

/**
 * Returns the certificate of the chain that expires first, and the same for the authorities above
 * it. If none of the authorities has issued the chain, the one that expires last counts: a bundle may
 * hold expired authorities that are not in use.
 */
export function readValidities({ cert = '', clientCa = '' }: CertificateTexts): {
  own: DatedCertificate | undefined
  authority: Validity | undefined
} {
  const chain = parseByExpiry(cert)
  const authorities = parseByExpiry(clientCa)
  const names = new Set(chain.map(({ x509 }) => x509.issuer))
  const sent = new Set(chain.map(({ x509 }) => x509.subject))
  const issuers: DatedCertificate[] = []
  for (const name of names) {
    const newest = authorities.findLast(({ x509 }) => x509.subject === name)
    if (newest === undefined) continue
    // The chain's own copy of an intermediate authority stands in for an expired one.
    if (!sent.has(name) || newest.x509.issuer === name) issuers.push(newest)
    names.add(newest.x509.issuer)
  }
  return { own: chain[0], authority: sortByExpiry(issuers)[0] ?? authorities.at(-1) }
}

/** Reads the dates of a certificate. */
export function toDated(x509: X509Certificate): DatedCertificate {
  return { x509, notBeforeMs: Date.parse(x509.validFrom), notAfterMs: Date.parse(x509.validTo) }
}

/** Returns the certificates in the order in which they expire. */
export function sortByExpiry(certificates: readonly DatedCertificate[]): DatedCertificate[] {
  return [...certificates].sort((a, b) => a.notAfterMs - b.notAfterMs)
}

/** Parses a PEM text, and sorts it by expiry. Skips damaged certificates, as connections do. */
export function parseByExpiry(pem: string | Uint8Array): DatedCertificate[] {
  const certificates = splitCertificates(pem).flatMap((text) => {
    try {
      return toDated(new X509Certificate(text))
    } catch {
      return []
    }
  })
  return sortByExpiry(certificates)
}
