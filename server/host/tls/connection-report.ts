/** Reports the certificates of a member's clients and its revocation lists, for its metrics. */

import type { Certificate } from '../../../client/host/tls/x509/certificate.js'
import {
  readChildren,
  readContent,
  readElement,
  readOid,
} from '../../../client/host/tls/x509/der.js'
import type { MemberConfig } from '../../config/config.js'
import type { CertificateRules } from './certificate-rules.js'
import type { TlsSide } from './config.js'
import { sortByExpiry, type Validity } from './expiry.js'
import type { RevocationList } from './revocation-list.js'

const CLIENTS_MAX = 100
const NAME_LENGTH_MAX = 64
const SET_TAG = 0x31
const [COMMON_NAME, UNIT] = ['2.5.4.3', '2.5.4.11']

const rulesByMember = new WeakMap<object, Map<TlsSide, CertificateRules>>()

/** Adds one side of a member to the reports. @param member its {@link MemberConfig}. */
export function trackRules(member: object, side: TlsSide, rules: CertificateRules): void {
  rulesByMember.set(member, (rulesByMember.get(member) ?? new Map()).set(side, rules))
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
  const bySubject = new Map<string, Certificate>()
  for (const one of rulesByMember.get(member)?.get('client')?.listConnected() ?? [])
    if (one.notAfterMs <= (bySubject.get(one.subject) ?? one).notAfterMs)
      bySubject.set(one.subject, one)
  const first = sortByExpiry([...bySubject.values()]).slice(0, CLIENTS_MAX)
  return [...new Map(first.reverse().map((one) => [readHolderName(one), one]))]
}

/** Returns the common name, or else the unit, where `conclave credentials` puts the service. */
export function readHolderName({ subject }: Certificate): string {
  const values = new Map<string, string>()
  try {
    const parts = readChildren(readElement(Buffer.from(subject, 'latin1')))
    for (const part of parts.flatMap((set) => readChildren(set, SET_TAG))) {
      const [type, value] = readChildren(part)
      if (value) values.set(readOid(type), readContent(value, value.tag).toString())
    }
  } catch {
    // Verification compares subjects as bytes, so it accepts some that are not valid DER.
  }
  return (values.get(COMMON_NAME) || values.get(UNIT) || 'unnamed').slice(0, NAME_LENGTH_MAX)
}
