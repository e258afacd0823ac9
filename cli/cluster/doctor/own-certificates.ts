/** Checks the certificates that the command was given. */

import { readFileSync } from 'node:fs'
import type { TlsSettings } from '../../../client/index.js'
import { AUTHORITY_REMEDY, checkExpiry, type Outcome } from '../../../doctor/internal.js'
import { readHolderName } from '../../../server/host/tls/connection-report.js'
import { readValidities } from '../../../server/host/tls/expiry.js'

const CERTIFICATE = {
  name: 'certificate',
  remedy: "Replace the file. 'conclave certs renew' and 'conclave credentials' write new ones.",
}
const AUTHORITY = { name: 'authority', remedy: AUTHORITY_REMEDY }

/**
 * Checks the files of `--cert` and `--cacert` for their expiry. `hasExpired` is about `--cert`.
 * `isRepeated` finds the members' report of that certificate, as that of a connected client.
 */
export function checkOwnCertificates(tls: TlsSettings | undefined, nowMs: number) {
  const { cert, certFile, ca, caFile } = tls ?? {}
  const { own, authority } = readValidities({
    cert: certFile ? readFileSync(certFile) : cert,
    clientCa: caFile ? readFileSync(caFile) : ca,
  })
  const findings = [
    ...(own ? checkExpiry('--cert', CERTIFICATE, own, nowMs) : []),
    ...(authority ? checkExpiry('--cacert', AUTHORITY, authority, nowMs) : []),
  ]
  const isRepeated = (other: Outcome) =>
    own !== undefined &&
    'subject' in other &&
    other.problem.includes('connected client') &&
    other.subject === readHolderName(own.x509) &&
    other.detail === findings[0]?.detail
  return { findings, isRepeated, hasExpired: own !== undefined && own.notAfterMs < nowMs }
}
