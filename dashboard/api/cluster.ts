/** Queries and actions for the members of the cluster and their alarms. */

import { type Alarm, ConclaveError } from '../../client/index.js'
import { describeValue, invalidArgument, messageOf } from '../../client/internal.js'
import { isRefusal } from '../../doctor/auth-state.js'
import {
  countTolerated,
  findWriteFailure,
  judgeMember,
  judgeQuorum,
  listAlarms,
} from '../../doctor/health.js'
import type { Survey, SurveyedMember } from '../../doctor/survey.js'
import { getSurveyor } from './cluster-survey.js'
import type { Context } from './context.js'
import type { Params } from './params.js'

const ALARM_KINDS: Readonly<Record<string, Alarm['kind']>> = {
  NOSPACE: 'no-space',
  CORRUPT: 'corrupt',
}

/** The metrics that the page shows. */
const METRICS = [
  'conclave_heap_quota_bytes',
  'conclave_heap_quota_used_bytes',
  'process_resident_memory_bytes',
  'etcd_mvcc_range_total',
  'etcd_mvcc_put_total',
  'etcd_mvcc_delete_total',
  'etcd_mvcc_txn_total',
] as const

const NO_STATUS = 'is up, but gave no status. A login that was idle needs a quorum to be renewed.'
const NO_WRITES = 'is up, but a write through it has not committed. Check its disk and its network.'

export const queries = {
  async cluster({ client }: Context) {
    const survey = await getSurveyor(client).surveyBriefly()
    const { members, endpoints } = survey
    if (members.length === 0) throw endpoints[0]!.error
    const statuses = members.flatMap(({ status }) => status ?? [])
    const [newest] = statuses.filter((one) => one.leader).sort((a, b) => b.raftTerm - a.raftTerm)
    const leaderIndex = members.find(({ id }) => id === newest?.leader)?.status?.raftIndex
    return {
      members: members.map((member) => describeMember(member, survey, leaderIndex)),
      leader: newest?.leader,
      term: newest?.raftTerm,
      revision: Math.max(0, ...statuses.map(({ header }) => header.revision)),
      /** Voters that can still fail. Negative without a quorum, and undefined if that is unknown. */
      tolerated: countTolerated(survey),
      alarms: {
        list: listAlarms(survey).map(([memberId = 0n, name = '']) => ({
          memberId,
          kind: ALARM_KINDS[name] ?? 'unknown',
        })),
        problem: judgeQuorum(survey) === 'commits' ? undefined : 'No write has committed.',
      },
      /** Endpoints that do not respond, and that no member advertises. */
      silentEndpoints: endpoints.flatMap(({ endpoint, status }) =>
        status || members.some(({ reading }) => reading?.endpoint === endpoint) ? [] : endpoint,
      ),
      /** Endpoints of another cluster. */
      foreignEndpoints: survey.foreignEndpoints.map(({ endpoint }) => endpoint),
    }
  },
}

export const actions = {
  async moveLeader({ client, request }: Context, params: Params) {
    const id = readMemberId(params)
    const member = (await client.cluster.list(request)).find((one) => one.id === id)
    if (member === undefined)
      throw new ConclaveError('not-found', `The cluster has no member ${id.toString(16)}.`)
    await client.maintenance.moveLeader(id, request)
    return `Moved the leadership to '${member.name}'.`
  },

  async disarmAlarm({ client, request }: Context, params: Params) {
    const [memberId, kind] = [readMemberId(params), params.text('kind') as Alarm['kind']]
    await client.maintenance.disarm({ memberId, kind }, request)
    return `Disarmed the ${kind} alarm of member ${memberId.toString(16)}.`
  },
}

function readMemberId(params: Params): bigint {
  const text = params.text('id')
  if (/^\d{1,20}$/.test(text) && BigInt(text) < 2n ** 64n) return BigInt(text)
  throw invalidArgument(`id must be a member id in decimal, not ${describeValue(text)}.`)
}

function describeMember(member: SurveyedMember, survey: Survey, leaderIndex: number | undefined) {
  const { id, name, listed, reading, status, metrics } = member
  const health = judgeMember(member, survey)
  const shown: Partial<Record<(typeof METRICS)[number], number>> = {}
  for (const one of METRICS) for (const { value } of metrics?.list(one) ?? []) shown[one] = value
  return {
    id,
    name,
    isLearner: listed?.isLearner ?? false,
    address: reading?.endpoint ?? listed?.clientURLs[0],
    state: health === 'down' || health === 'out of reach' ? ('unreachable' as const) : health,
    problems: listProblems(member),
    version: status?.version,
    conclaveVersion: metrics?.list('conclave_version')[0]?.labels['version'],
    /** Log entries of the leader that the member has not applied. */
    lag:
      status && leaderIndex !== undefined
        ? Math.max(0, leaderIndex - status.raftAppliedIndex)
        : undefined,
    database: status && {
      // etcd applies the quota to the file, and conclave to the part of it that is in use.
      bytes:
        metrics && shown.conclave_heap_quota_bytes === undefined
          ? status.dbSizeBytes
          : status.dbSizeInUseBytes,
      fileBytes: status.dbSizeBytes,
      limit: status.dbSizeQuotaBytes || metrics?.find('etcd_server_quota_backend_bytes'),
    },
    metrics: shown,
    metricsProblem: status && reading?.metricsProblem,
  }
}

function listProblems({ reading, status, hasResponded }: SurveyedMember): string[] {
  if (findWriteFailure(reading) !== undefined) return [NO_WRITES, ...(status?.errors ?? [])]
  if (status || !reading) return [...(status?.errors ?? [])]
  return [hasResponded && !isRefusal(reading.error) ? NO_STATUS : messageOf(reading.error)]
}
