/** Checks the way to the cluster, its quorum, its members and its alarms. */

import { messageOf } from '../client/internal.js'
import { hasCode } from '../recipes/core/errors.js'
import { isUnixSocket } from './addresses.js'
import { isLoginRefusal, isRefusal } from './auth-state.js'
import { hasExpiredCertificate } from './certificates.js'
import type { EndpointReading } from './endpoint-reading.js'
import {
  findPresence,
  findWriteFailure,
  isConnected,
  judgeMember,
  judgeQuorum,
  listAlarms,
  listReadings,
} from './health.js'
import type { Finding, Outcome } from './report.js'
import type { Survey, SurveyedMember } from './survey.js'

/** Finds endpoints that cannot be used from here, and credentials that the cluster refuses. */
export function* checkConnection(survey: Survey): Iterable<Outcome> {
  const check = 'connection'
  for (const { endpoint } of survey.foreignEndpoints)
    yield {
      check,
      severity: 'error',
      subject: endpoint,
      problem: 'another cluster',
      detail: `It is not in the cluster of ${survey.endpoints.find(({ status, metrics }) => status ?? metrics)?.endpoint}, to which the other results apply.`,
      remedy:
        'Remove it from the endpoints. If it should be a member, move its data directory elsewhere, and add it.',
    }
  const errors = survey.endpoints.map(({ error, write }) =>
    write?.status === 'rejected' ? write.reason : error,
  )
  const refusal = errors.find(isLoginRefusal)
  if (refusal !== undefined)
    yield {
      check,
      severity: 'error',
      subject: 'credentials',
      problem: 'login refused',
      detail: `The cluster responded: ${(hasCode(refusal, 'unauthenticated') && refusal.etcd?.text) || messageOf(refusal)}`,
      remedy: "Pass --user with the right password, or a user's --cert and --key.",
    }
  for (const reading of survey.endpoints) {
    const { endpoint, status, error, metrics } = reading
    if (status || isRefusal(error) || hasExpiredCertificate(reading)) continue
    if (findWriteFailure(reading) !== undefined) continue
    if (metrics?.find('etcd_server_has_leader') === 0 || hasCode(error, 'learner')) {
      yield { check, reason: `${endpoint}: a login needs a voting member with a quorum.` }
      continue
    }
    const member = survey.members.find((one) => one.reading?.endpoint === endpoint)
    const state = member && findPresence(member, survey)
    if (state !== 'down') yield describeUnreachable(reading, state === 'up' ? member : undefined)
  }
}

function describeUnreachable(
  { endpoint, error }: EndpointReading,
  running?: SurveyedMember,
): Finding {
  const isTls = hasCode(error, 'tls')
  return {
    check: 'connection',
    severity: running ? 'warning' : 'error',
    subject: endpoint,
    problem: isTls ? 'TLS failed' : 'unreachable',
    detail: `${running ? 'Its peers report no problem, but calls from here fail. ' : ''}${describeError(error)}`,
    remedy: isTls
      ? 'Check the scheme of the endpoint, --cacert, --cert and --key.'
      : 'Check that this is the client URL of a running member, and the network to it.',
  }
}

/** Returns the cause of a failed call, without the client's general advice. */
function describeError(error: unknown): string {
  const { etcd } = error as { etcd?: { text: string } }
  if (hasCode(error, 'deadline-exceeded')) return 'No response arrived in time.'
  return etcd?.text ? `The call failed: ${etcd.text.replace(/\.$/, '')}.` : messageOf(error)
}

/** Checks that the cluster has a leader and commits entries. */
export function* checkQuorum(survey: Survey): Iterable<Outcome> {
  const check = 'quorum'
  const finding = { check, severity: 'error', subject: 'cluster' } as const
  const quorum = judgeQuorum(survey)
  const leaderless = survey.members.filter(({ hasLeader }) => hasLeader === false)
  if (quorum === undefined && survey.members.some(({ status }) => status))
    yield {
      ...finding,
      severity: 'warning',
      problem: 'writes not tested',
      detail: 'No write could be sent, so the cluster may be unable to commit one.',
      remedy: 'Pass the endpoint of a voting member, and a user if the cluster has users.',
    }
  else if (quorum === undefined)
    yield { check, reason: 'No write could be sent. It needs a member and a login.' }
  else if (quorum === 'no writes')
    yield {
      ...finding,
      problem: 'no quorum',
      detail: `A member knows a leader, but no majority has stored a request. ${describeError(listReadings(survey).map(findWriteFailure).find(Boolean))}`,
      remedy: 'Check that a majority of the members runs, and their disks and network.',
    }
  else if (quorum === 'no leader')
    yield {
      ...finding,
      problem: 'no quorum',
      detail: `The members that respond have no leader: ${leaderless.map(({ name }) => name).join(', ')}. They serve no writes and no password logins.`,
      remedy:
        'Start a majority of the members, and check the network between them. If a majority is lost, restore a backup.',
    }
}

/** Finds members that are down, cut off, not started or unable to write. */
export function* checkMembers(survey: Survey): Iterable<Outcome> {
  const check = 'members'
  const { members } = survey
  for (const member of members) {
    const { name: subject, listed, reading } = member
    const health = judgeMember(member, survey)
    const lost = members.filter((other) => isConnected(other, member) === false)
    const names = lost.map(({ name }) => name).join(', ')
    if (health === 'not started')
      yield {
        check,
        severity: 'warning',
        subject,
        problem: 'not started',
        detail: `The member at ${listed!.peerURLs.join(', ')} was added, but has never joined.`,
        remedy: "Start it, or remove it with 'conclave member remove'.",
      }
    else if (findPresence(member, survey) === 'unknown')
      yield {
        check,
        reason: `${subject}: it has not responded, and its peers do not show whether it runs.`,
      }
    else if (health === 'down')
      yield {
        check,
        severity: 'error',
        subject,
        problem: 'unreachable',
        detail: `${reading ? `It does not respond at ${reading.endpoint}, and` : 'It'} is disconnected from ${names}.`,
        remedy: 'Read its log, and restart or replace it before another member fails.',
      }
    else if (health === 'no leader' && members.some((other) => other.hasLeader))
      yield {
        check,
        severity: 'error',
        subject,
        problem: 'no leader',
        detail: 'Other members have a leader, but this one has none, and serves no writes.',
        remedy: 'Check the network to its peers, its peer URLs and its peer certificate.',
      }
    else if (health === 'no writes' && judgeQuorum(survey) === 'commits')
      yield {
        check,
        severity: 'error',
        subject,
        problem: 'no writes',
        detail: `Other members commit writes, but this one does not. ${describeError(findWriteFailure(reading))}`,
        remedy:
          'Check its disk and its network, and restart or replace it before another member fails.',
      }
    else if (lost.some((other) => other.hasLeader))
      yield {
        check,
        severity: 'warning',
        subject,
        problem: 'disconnected',
        detail: `It runs, but is disconnected from ${names}.`,
        remedy: 'Check the network between them, their peer URLs and their peer certificates.',
      }
    else if (health !== 'up')
      yield { check, reason: `${subject}: no write has committed through it.` }
  }
}

const ALARMS: Readonly<Record<string, Pick<Finding, 'problem' | 'remedy'>>> = {
  NOSPACE: {
    problem: 'alarm: no-space',
    remedy:
      "Free the history with 'conclave compaction <revision>'. If 'conclave du' shows that keys fill the store, delete them first, or raise the quota or the heap. On etcd, run 'conclave defrag --cluster'. Then run 'conclave alarm disarm'.",
  },
  CORRUPT: {
    problem: 'alarm: corrupt',
    remedy: "Stop and replace the member. Then run 'conclave alarm disarm'.",
  },
}

/** Finds active alarms. Without a quorum or a login, takes those that single members know. */
export function* checkAlarms(survey: Survey): Iterable<Outcome> {
  const check = 'alarms'
  const { members } = survey
  // The metrics of etcd 3.4 have no alarms.
  if (!members.some(({ status, metrics }) => status ?? metrics?.find('etcd_network_known_peers')))
    yield { check, reason: 'No member has reported its alarms.' }
  for (const [id, type = ''] of listAlarms(survey))
    yield {
      check,
      severity: 'error',
      subject: members.find((one) => one.id === id)?.name ?? (id ? id.toString(16) : 'cluster'),
      detail: 'The cluster refuses writes until the alarm is disarmed.',
      ...(ALARMS[type] ?? { problem: 'alarm: unknown', remedy: "Run 'conclave alarm list'." }),
    }
}

/** Finds endpoints that do not lead straight to a member. */
export function* checkProxy({ endpoints }: Survey): Iterable<Outcome> {
  const check = 'proxy'
  if (endpoints.some(({ route }) => route === 'forwarded'))
    return yield { check, reason: 'Forwarded ports do not show how services reach the members.' }
  const unknown: string[] = []
  for (const { endpoint, route, status, metrics } of endpoints) {
    const hasOtherMetrics = status && metrics && metrics.memberId !== status.header.memberId
    if (hasOtherMetrics || (route === 'proxied' && !isUnixSocket(endpoint)))
      yield {
        check,
        severity: 'warning',
        subject: endpoint,
        problem: 'proxy in the path',
        detail: `${hasOtherMetrics ? 'Its metrics are not those of the member that answers its calls' : 'The member sees other addresses or ports than this end, as behind a proxy, a tunnel or NAT'}. For a service that connects this way, releaseOn: 'exit' has no effect, and the locks of a dead process stay until their TTL.`,
        remedy: "Give services the members' own URLs as endpoints, or use releaseOn: 'disconnect'.",
      }
    else if (route !== 'direct') unknown.push(endpoint)
  }
  if (unknown.length > 0)
    yield {
      check,
      reason: `${unknown.join(', ')}: no lifeline over TCP. It needs conclave, a quorum and a login.`,
    }
}
