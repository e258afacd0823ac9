/** Finds out when certificates expire, for a member's metrics and for `conclave doctor`. */

import { parseAuthorities } from '../../../client/host/tls/x509/authorities.js'
import type { Certificate } from '../../../client/host/tls/x509/certificate.js'
import type { MemberConfig } from '../../config/config.js'

/** The period in which a certificate is valid, in milliseconds since 1970. */
export type Validity = Pick<Certificate, 'notBeforeMs' | 'notAfterMs'>

/** A certificate chain and trusted authorities, in PEM format. */
export interface CertificateTexts {
  readonly cert?: string | Uint8Array | undefined
  readonly clientCa?: string | Uint8Array | undefined
}

/** The connections that a certificate serves. A member opens those of `peer-client` itself. */
export type CertificateUse = 'client' | 'peer' | 'peer-client'

/** For each member, functions that return what a new connection would use. */
const inUse = new WeakMap<object, Map<CertificateUse, () => CertificateTexts>>()

/** Adds certificates to the result of {@link listValidities}. @param member its {@link MemberConfig}. */
export function trackCertificates(
  member: object,
  use: CertificateUse,
  getCurrent: () => CertificateTexts,
): void {
  inUse.set(member, (inUse.get(member) ?? new Map()).set(use, getCurrent))
}

/** Lists the certificates that a member uses now. The kind of an authority ends with `-ca`. */
export function listValidities(member: MemberConfig): [kind: string, Validity][] {
  return [...(inUse.get(member) ?? [])].flatMap(([use, getCurrent]) => {
    const { own, authority } = readValidities(getCurrent())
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
  own: Certificate | undefined
  authority: Validity | undefined
} {
  const chain = [...parseAuthorities(cert).values()].flat()
  const authorities = parseAuthorities(clientCa)
  const names = new Set(chain.map(({ issuer }) => issuer))
  const issuers: Certificate[] = []
  for (const name of names) {
    const newest = sortByExpiry(authorities.get(name) ?? []).at(-1)
    if (newest === undefined) continue
    issuers.push(newest)
    names.add(newest.issuer)
  }
  return {
    own: sortByExpiry(chain)[0],
    authority: sortByExpiry(issuers)[0] ?? sortByExpiry([...authorities.values()].flat()).at(-1),
  }
}

/** Returns the certificates in the order in which they expire. */
export function sortByExpiry(certificates: readonly Certificate[]): Certificate[] {
  return [...certificates].sort((a, b) => a.notAfterMs - b.notAfterMs)
}
