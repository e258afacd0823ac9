/** Checks the certificates of connected clients, and that all members refuse the revoked ones. */

import { checkExpiry, toValidity } from './certificates.js'
import type { Finding } from './report.js'
import type { Survey, SurveyedMember } from './survey.js'

const CLIENT = {
  name: 'certificate of a connected client',
  remedy:
    "Run 'conclave certs renew', and copy cert.pem to every instance. An instance that has the new file shows the old one until it connects again.",
}

/** Names each client whose certificate is near its end. @param nowMs by the cluster's clocks. */
export function checkClientCertificates({ members }: Survey, nowMs: number): Finding[] {
  const found = members.flatMap(({ metrics }) =>
    (metrics?.list('conclave_client_certificate_expiry_timestamp_seconds') ?? []).flatMap(
      ({ labels, value }) => {
        const lifetime = metrics!.find('conclave_client_certificate_lifetime_seconds', labels)
        return checkExpiry(labels['name'] ?? '', CLIENT, toValidity(value, lifetime), nowMs).map(
          (finding) => ({ finding, value }),
        )
      },
    ),
  )
  const firstByName = new Map(
    found.sort((a, b) => b.value - a.value).map(({ finding }) => [finding.subject, finding]),
  )
  // A member cannot see whether the client already has a new file for its next connection.
  return [...firstByName.values()].reverse().map((one) => ({ ...one, severity: 'warning' }))
}

/** Names each member that refuses fewer certificates than another. */
export function* checkRevocations({ members }: Survey): Iterable<Finding> {
  const count = ({ metrics }: SurveyedMember, kind: string) =>
    metrics?.find('conclave_revoked_serials', { kind }) ?? 0
  for (const member of members.filter(({ metrics }) => metrics)) {
    const ahead = members.find((other) =>
      ['client', 'peer'].some((kind) => count(other, kind) > count(member, kind)),
    )
    if (ahead === undefined) continue
    yield {
      check: 'certificates',
      severity: 'error',
      subject: member.name,
      problem: 'may accept revoked keys',
      detail: `It reports a shorter revocation list than ${ahead.name}, or none.`,
      remedy: 'Run deploy.sh, or give it the same --client-crl-file and --peer-crl-file.',
    }
  }
}
