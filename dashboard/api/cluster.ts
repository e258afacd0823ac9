/** Queries and actions for the members of the cluster and their alarms. */

import { type Alarm, ConclaveError, type Member } from '../../client/index.js'
import { describeValue, invalidArgument, messageOf } from '../../client/internal.js'
import type { Context } from './context.js'
import { getLastMembers, listMembers } from './member-list.js'
import { findProbe, PROBE_TIMEOUT_MS, type Probe, probeEndpoint } from './member-probe.js'
import type { Params } from './params.js'

/** Time limit of the second request for alarms, which get no response without a quorum. */
const ALARMS_RETRY_MS = 300

const NO_STATUS = 'is up, but gave no status. A login that was idle needs a quorum to be renewed.'

export const queries = {
  async cluster(context: Context) {
    const { client, request } = context
    const list = (timeoutMs: number) =>
      listMembers(client, { ...request, timeoutMs, linearizable: false })
    const listAlarms = (timeoutMs: number) => client.maintenance.alarms({ ...request, timeoutMs })
    const [listed, alarms, probes] = await Promise.all([
      list(PROBE_TIMEOUT_MS).catch(() => undefined),
      listAlarms(PROBE_TIMEOUT_MS)
        .catch(() => listAlarms(ALARMS_RETRY_MS))
        .then(
          (list) => ({ list, problem: undefined }),
          (error: unknown) => ({ list: [] as Alarm[], problem: messageOf(error) }),
        ),
      Promise.all(client.endpoints.map((endpoint) => probeEndpoint(context, endpoint))),
    ])
    const last = probes.some(({ responds }) => responds) ? getLastMembers(client) : undefined
    // If the endpoint in use hangs, the second request goes to another one.
    const members = listed ?? last ?? (await list(request.timeoutMs!))
    const statuses = probes.flatMap(({ status }) => status ?? [])
    const [newest] = statuses.filter((one) => one.leader).sort((a, b) => b.raftTerm - a.raftTerm)
    const leaderIndex = statuses.find((one) => one.header.memberId === newest?.leader)?.raftIndex
    const found = members.map((member) => findProbe(member, probes))
    const rows = members.map((member, i) => describeMember(member, found[i], leaderIndex))
    const voters = rows.filter(({ isLearner }) => !isLearner)
    const up = voters.filter(({ state }) => state !== 'unreachable' && state !== 'not started')
    return {
      members: rows.sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true })),
      leader: newest?.leader,
      term: newest?.raftTerm,
      revision: Math.max(0, ...statuses.map(({ header }) => header.revision)),
      /** Voters that can still fail. Negative without a quorum. Members not asked count as up. */
      tolerated: up.length - Math.floor(voters.length / 2) - 1,
      alarms,
      /** Endpoints that do not respond, and that no member advertises. */
      silentEndpoints: probes.flatMap((one) =>
        one.status || found.includes(one) ? [] : one.endpoint,
      ),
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

function describeMember(member: Member, probe: Probe | undefined, leaderIndex: number | undefined) {
  const { id, name, clientUrls, isLearner } = member
  const { status, metrics = {}, metricsProblem } = probe ?? {}
  const state = findState(member, probe)
  const problem = state === 'no status' ? NO_STATUS : probe?.problem
  return {
    id,
    name,
    isLearner,
    address: probe?.endpoint ?? clientUrls[0],
    state,
    problems: status?.errors ?? (problem === undefined ? [] : [problem]),
    version: status?.version,
    conclaveVersion: probe?.conclaveVersion,
    /** Log entries of the leader that the member has not applied. */
    lag:
      status && leaderIndex !== undefined
        ? Math.max(0, leaderIndex - status.raftAppliedIndex)
        : undefined,
    database: status && {
      // etcd applies the quota to the file, and conclave to the part of it that is in use.
      bytes:
        metrics.conclave_heap_quota_bytes === undefined && metricsProblem === undefined
          ? status.dbSizeBytes
          : status.dbSizeInUseBytes,
      fileBytes: status.dbSizeBytes,
      limit: status.dbSizeQuotaBytes || metrics.etcd_server_quota_backend_bytes,
    },
    metrics,
    metricsProblem: status && metricsProblem,
  }
}

function findState({ name }: Member, probe: Probe | undefined) {
  if (probe?.status) return 'up'
  if (name === '') return 'not started'
  if (probe === undefined || probe.isDenied) return 'not asked'
  return probe.responds ? 'no status' : 'unreachable'
}
