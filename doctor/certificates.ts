/** Checks certificates for their expiry. */

import { formatDate } from '../client/internal.js'
import { hasCode } from '../recipes/core/errors.js'
import { formatWhen } from '../recipes/inspect/wording.js'
import { usesTls } from './addresses.js'
import type { EndpointReading } from './endpoint-reading.js'
import { listMissing } from './missing-metrics.js'
import type { Finding, Outcome } from './report.js'
import type { Survey } from './survey.js'

const DAY_MS = 86_400_000

/** What a kind of certificate is called, and how to renew it. */
export interface CertificateKind {
  readonly name: string
  readonly remedy: string
}

const renew = (flag: string) =>
  `Run 'conclave certs renew' and then deploy.sh, or replace the file of ${flag}. Members need no restart.`

/** What to do about an authority. */
export const AUTHORITY_REMEDY =
  "Run 'conclave certs renew' and then deploy.sh. Or add a new authority to every CA file, replace all certificates, and remove the old authority."

const KINDS: Readonly<Record<string, CertificateKind>> = {
  client: { name: 'certificate for clients', remedy: renew('--cert-file') },
  peer: { name: 'certificate for peers', remedy: renew('--peer-cert-file') },
  'peer-client': { name: 'certificate as a peer', remedy: renew('--peer-client-cert-file') },
  'client-ca': { name: 'authority for clients', remedy: AUTHORITY_REMEDY },
  'peer-ca': { name: 'authority for peers', remedy: AUTHORITY_REMEDY },
}

/**
 * Judges one certificate: a warning in its last 30 days, and an error in its last 7. A short-lived
 * one is usually renewed when a third is left, so it has until its last fifth and its last twentieth.
 */
export function checkExpiry(
  subject: string,
  { name, remedy }: CertificateKind,
  { notBeforeMs, notAfterMs }: { readonly notBeforeMs: number; readonly notAfterMs: number },
  nowMs: number,
): Finding[] {
  const [leftMs, lifetimeMs] = [notAfterMs - nowMs, Math.max(0, notAfterMs - notBeforeMs)]
  if (leftMs >= Math.min(30 * DAY_MS, lifetimeMs / 5)) return []
  const verb = leftMs < 0 ? 'expired' : 'expires'
  return [
    {
      check: 'certificates',
      severity: leftMs < Math.min(7 * DAY_MS, lifetimeMs / 20) ? 'error' : 'warning',
      subject,
      problem: `${name} ${verb} ${formatWhen(notAfterMs, nowMs)}`,
      detail: `New connections that need it fail after ${formatDate(notAfterMs)}.`,
      remedy,
    },
  ]
}

/** Converts the metrics of a certificate, which are in seconds. Default lifetime: since 1970. */
export function toValidity(expiry: number, lifetime = expiry) {
  return { notBeforeMs: 1_000 * (expiry - lifetime), notAfterMs: 1_000 * expiry }
}

/** Whether this end has refused a member's certificate, or its authority, as expired. */
export function hasExpiredCertificate({ error }: EndpointReading): boolean {
  return hasCode(error, 'tls') && /certificate has expired/.test(error.etcd?.text ?? '')
}

/** Checks the certificates that the members use. @param nowMs the time by the cluster's clocks. */
export function* checkCertificates(survey: Survey, nowMs: number): Iterable<Outcome> {
  const { members, endpoints } = survey
  const readings = [...endpoints, ...members.flatMap(({ reading }) => reading ?? [])]
  const expired = new Map(readings.filter(hasExpiredCertificate).map((one) => [one.endpoint, one]))
  for (const [endpoint, { error }] of expired) {
    const text = hasCode(error, 'tls') ? `${error.etcd?.text}` : ''
    const { name, remedy } = KINDS[text.includes("authority's") ? 'client-ca' : 'client']!
    yield {
      check: 'certificates',
      severity: 'error',
      subject: members.find(({ reading }) => reading?.endpoint === endpoint)?.name ?? endpoint,
      problem: `${name} expired`,
      detail: `The connection to ${endpoint} failed: ${text.replace(/: renew it\.?$/, '')}.`,
      remedy,
    }
  }
  const withTls = members.filter(
    ({ listed }) => !listed || [...listed.clientURLs, ...listed.peerURLs].some(usesTls),
  )
  // A member that reports its clock also reports its certificates, if it has any.
  yield* listMissing('certificates', withTls, 'conclave_clock_seconds')
  for (const { name, metrics } of members)
    for (const { labels, value } of metrics?.list(
      'conclave_certificate_expiry_timestamp_seconds',
    ) ?? []) {
      const lifetime = metrics!.find('conclave_certificate_lifetime_seconds', labels)
      const kind = KINDS[labels['kind'] ?? ''] ?? { name: 'certificate', remedy: 'Renew it.' }
      yield* checkExpiry(name, kind, toValidity(value, lifetime), nowMs)
    }
}
