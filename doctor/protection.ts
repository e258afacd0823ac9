/** Checks what protects the data: backups and authentication. */

import { formatSpan } from '../recipes/inspect/wording.js'
import { isLoopback, usesTls } from './addresses.js'
import type { Metrics } from './endpoint-reading.js'
import { listMissing } from './missing-metrics.js'
import type { Finding, Outcome } from './report.js'
import type { Survey } from './survey.js'

/** Time that a backup may take. Two backups in a row can also be almost two intervals apart. */
const BACKUP_GRACE_MS = 5 * 60_000

/** A cluster that advertises only loopback addresses is taken to be for development. */
function judgeOmission({ members }: Survey, detail: string): Pick<Finding, 'severity' | 'detail'> {
  const isLocal = members.every(
    ({ listed }) => listed && [...listed.clientURLs, ...listed.peerURLs].every(isLoopback),
  )
  const excuse = 'That is fine for development: the members advertise only loopback addresses.'
  return isLocal
    ? { severity: 'note', detail: `${detail} ${excuse}` }
    : { severity: 'warning', detail }
}

/** Checks that members save backups on a schedule, and that the last ones are recent. */
export function* checkBackups(survey: Survey): Iterable<Outcome> {
  const check = 'backups'
  // A member that reports its clock also reports its backups, if it has a schedule.
  const missing = listMissing(check, survey.members, 'conclave_clock_seconds')
  yield* missing
  const states = survey.members.flatMap(({ name, metrics }) =>
    metrics?.find('conclave_backup_interval_seconds') ? [{ name, ...readBackups(metrics) }] : [],
  )
  if (states.length === 0 && missing.length === 0)
    yield {
      check,
      subject: 'cluster',
      problem: 'no backups',
      ...judgeOmission(survey, 'No member saves backups on a schedule.'),
      remedy: 'Start the members with --backup-dir, on another disk than their data.',
    }
  const hasRecent = states.some(({ ageMs, isOverdue }) => ageMs !== undefined && !isOverdue)
  for (const { name, ageMs, intervalMs, isFailing, isOverdue } of states)
    if (isFailing || isOverdue)
      yield {
        check,
        severity: hasRecent ? 'warning' : 'error',
        subject: name,
        problem: isFailing ? 'backup failing' : 'backup overdue',
        detail: `${ageMs === undefined ? 'It has no backup' : `Its last backup is ${formatSpan(ageMs)} old`}, and it should save one every ${formatSpan(intervalMs)}.`,
        remedy:
          "Search its log for 'could not save a backup'. Check the space and the permissions of --backup-dir.",
      }
    else if (ageMs === undefined)
      yield { check, reason: `${name}: it has just started, and has not saved its first backup.` }
}

/** All times are by the member's own clock. */
function readBackups(metrics: Metrics) {
  const readMs = (name: Parameters<Metrics['find']>[0]) => 1_000 * (metrics.find(name) ?? 0)
  const nowMs = readMs('conclave_clock_seconds')
  const intervalMs = readMs('conclave_backup_interval_seconds')
  const lastMs = readMs('conclave_backup_last_success_timestamp_seconds')
  const dueMs = lastMs > 0 ? lastMs + 2 * intervalMs : readMs('process_start_time_seconds')
  return {
    intervalMs,
    ageMs: lastMs > 0 ? nowMs - lastMs : undefined,
    isFailing: metrics.find('conclave_backup_failing') === 1,
    isOverdue: nowMs > dueMs + BACKUP_GRACE_MS,
  }
}

/** Checks that the cluster has users, and TLS on every URL beyond loopback. */
export function* checkAuthentication(survey: Survey): Iterable<Outcome> {
  const check = 'authentication'
  const { members, isAuthEnabled } = survey
  if (isAuthEnabled === undefined || !members.every(({ listed }) => listed))
    yield { check, reason: 'It needs a quorum and a login.' }
  const needsCertificates = members.every(
    ({ listed, metrics }) =>
      listed?.clientURLs.every(usesTls) &&
      metrics?.find('conclave_certificate_expiry_timestamp_seconds', { kind: 'client-ca' }),
  )
  if (isAuthEnabled === false)
    yield {
      check,
      subject: 'cluster',
      problem: 'no users',
      ...judgeOmission(
        survey,
        `Every client that ${needsCertificates ? 'has a certificate' : 'can connect'} may read and change all data.`,
      ),
      remedy:
        "Add users and run 'conclave auth enable', or set up a secured cluster with 'conclave init'.",
    }
  const plainUrls = members
    .flatMap(({ listed }) => (listed ? [...listed.clientURLs, ...listed.peerURLs] : []))
    .filter((url) => !usesTls(url) && !isLoopback(url))
  if (plainUrls.length > 0)
    yield {
      check,
      severity: 'warning',
      subject: 'cluster',
      problem: 'no TLS',
      detail: `Passwords and data cross the network as plain text, and a peer URL accepts any sender: ${plainUrls.join(', ')}.`,
      remedy: "Use https URLs with certificates, as 'conclave init' sets them up.",
    }
}
