/** The endpoint `/health`, with etcd's checks and texts. */

import { AlarmType } from '../../../client/wire/generated/rpc.js'
import type { Member } from '../../member/member.js'
import { counter, type MetricFamily } from '../../metrics/family.js'
import { send, sendError, TEXT_HEADERS } from '../responses.js'
import type { HttpExchange, HttpRoute } from '../router.js'

/**
 * Responds with the health of a member. In the query, `exclude` names an alarm to ignore, and can be
 * repeated. `serializable=true` skips the checks that need the other members.
 */
export class HealthRoute implements HttpRoute {
  readonly path = '/health'
  readonly methods = ['GET']
  readonly #member: Member
  #successes = 0
  #failures = 0

  constructor(member: Member) {
    this.#member = member
  }

  readonly handle = async ({ query, response }: HttpExchange): Promise<void> => {
    const reason = await findHealthProblem(this.#member, query)
    if (reason === undefined) {
      this.#successes++
      send(response, 200, TEXT_HEADERS, JSON.stringify({ health: 'true', reason: '' }))
    } else {
      this.#failures++
      sendError(response, 503, JSON.stringify({ health: 'false', reason }))
    }
  }

  /** Returns the numbers of responses. */
  collect(): MetricFamily[] {
    return [
      counter('etcd_server_health_success', 'Healthy responses of /health.', this.#successes),
      counter('etcd_server_health_failures', 'Unhealthy responses of /health.', this.#failures),
    ]
  }
}

/** Returns the error that a read would get now; undefined if it would succeed. */
export async function findReadProblem(
  member: Member,
  isSerializable: boolean,
): Promise<string | undefined> {
  try {
    if (!isSerializable) await member.readBarrier()
    member.assertReadable()
    return undefined
  } catch (error) {
    return (error as Error).message
  }
}

/** Returns the name of an alarm type, such as `NOSPACE`. */
export function formatAlarm(alarm: number): string {
  return Object.entries(AlarmType).find(([, value]) => value === alarm)?.[0] ?? 'UNKNOWN'
}

/** Returns why the member is not healthy; undefined if it is. */
async function findHealthProblem(
  member: Member,
  query: URLSearchParams,
): Promise<string | undefined> {
  for (const { alarm } of member.machine.alarms.get(AlarmType.NONE)) {
    const name = formatAlarm(alarm)
    if (!query.getAll('exclude').includes(name)) return `ALARM ${name}`
  }
  const isSerializable = query.get('serializable') === 'true'
  if (!isSerializable && member.raft.leader === 0n) return 'RAFT NO LEADER'
  const problem = await findReadProblem(member, isSerializable)
  return problem && `RANGE ERROR:${problem}`
}
