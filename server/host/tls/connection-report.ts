/** Reports the certificates of a member's clients and its revocation lists, for its metrics. */

import type { X509Certificate } from 'node:crypto'
import type { MemberConfig } from '../../config/config.js'
import type { CertificateRules } from './certificate-rules.js'
import type { TlsSide } from './config.js'
import { type DatedCertificate, sortByExpiry, toDated, type Validity } from './expiry.js'
import type { RevocationList } from './revocation-list.js'

const CLIENTS_MAX = 100
const NAME_LENGTH_MAX = 64

const rulesByMember = new WeakMap<object, Map<TlsSide, CertificateRules>>()

/** Adds one side of a member to the reports. @param member its {@link MemberConfig}. */
export function trackRules(member: object, side: TlsSide, rules: CertificateRules): void {
  rulesByMember.getOrInsert(member, new Map()).set(side, rules)
}

/** Returns the revocation lists in effect. No connection that they revoke is open any more. */
export function listEnforced(member: MemberConfig): (readonly [TlsSide, RevocationList])[] {
  return [...(rulesByMember.get(member) ?? [])].flatMap(([side, rules]) => {
    const list = rules.enforceList()
    return list ? [[side, list] as const] : []
  })
}

/** Returns the connected clients' certificates that expire first: one a name, and at most 100. */
export function listClientValidities(member: MemberConfig): [name: string, Validity][] {
  const connected = rulesByMember.get(member)?.get('client')?.listConnected() ?? []
  const bySubject = new Map<string, DatedCertificate>()
  for (const one of sortByExpiry([...connected].map(toDated)))
    if (!bySubject.has(one.x509.subject)) bySubject.set(one.x509.subject, one)
  const first = [...bySubject.values()].slice(0, CLIENTS_MAX)
  return [...new Map(first.reverse().map((one) => [readHolderName(one.x509), one]))]
}

/** Returns the common name, or else the unit, where `conclave credentials` puts the service. */
export function readHolderName(certificate: X509Certificate): string {
  const { CN, OU } = certificate.toLegacyObject().subject ?? {}
  return ([CN].flat().at(-1) || [OU].flat().at(-1) || 'unnamed').slice(0, NAME_LENGTH_MAX)
}
