/** The HTTP endpoints for monitoring a member. */

import { AlarmType } from '../../../client/wire/generated/rpc.js'
import { RpcError } from '../../../client/wire/status.js'
import type { Host } from '../../host/host.js'
import type { Member } from '../../member/member.js'
import { CLUSTER_VERSION, ETCD_VERSION, STORAGE_VERSION } from '../../version.js'
import { type HttpResponse, JSON_HEADERS, send, sendError, TEXT_HEADERS } from '../responses.js'
import type { HttpRoute } from '../router.js'

const VERSIONS = JSON.stringify({
  etcdserver: ETCD_VERSION,
  etcdcluster: CLUSTER_VERSION,
  storage: STORAGE_VERSION,
})

/** The monitoring routes of each kind of listener. */
export interface MonitoringRoutes {
  /** For the client port, or `--listen-client-http-urls`. */
  readonly client: readonly HttpRoute[]
  /** For `--listen-metrics-urls`. */
  readonly metrics: readonly HttpRoute[]
}

/** Creates the monitoring routes of a member. */
export function createMonitoringRoutes(member: Member, _host: Host): MonitoringRoutes {
  const health: HttpRoute = {
    path: '/health',
    method: 'GET',
    handle: ({ query, response }) => respondHealth(member, query, response),
  }
  const version: HttpRoute = {
    path: '/version',
    method: 'GET',
    handle: ({ response }) => send(response, 200, JSON_HEADERS, VERSIONS),
  }
  return { client: [health, version], metrics: [health] }
}

/**
 * Responds with the health of a member.
 *
 * @param query `exclude` names an alarm to ignore, and can be repeated. `serializable=true` skips
 *   the checks that need the other members.
 */
async function respondHealth(
  member: Member,
  query: URLSearchParams,
  response: HttpResponse,
): Promise<void> {
  const reason = await findHealthProblem(member, {
    excludedAlarms: query.getAll('exclude'),
    isSerializable: query.get('serializable') === 'true',
  })
  if (reason === undefined)
    send(response, 200, TEXT_HEADERS, JSON.stringify({ health: 'true', reason: '' }))
  else sendError(response, 503, JSON.stringify({ health: 'false', reason }))
}

interface HealthChecks {
  readonly excludedAlarms: readonly string[]
  readonly isSerializable: boolean
}

/** Returns why the member is not healthy, in etcd's words; undefined if it is. */
async function findHealthProblem(
  member: Member,
  { excludedAlarms, isSerializable }: HealthChecks,
): Promise<string | undefined> {
  for (const { alarm } of member.machine.alarms.get(AlarmType.NONE)) {
    const name = Object.entries(AlarmType).find(([, value]) => value === alarm)?.[0] ?? 'UNKNOWN'
    if (!excludedAlarms.includes(name)) return `ALARM ${name}`
  }
  if (!isSerializable && member.raft.leader === 0n) return 'RAFT NO LEADER'
  try {
    if (!isSerializable) await member.readBarrier()
    member.assertReadable()
  } catch (error) {
    return `RANGE ERROR:${error instanceof RpcError ? error.details : (error as Error).message}`
  }
  return undefined
}
