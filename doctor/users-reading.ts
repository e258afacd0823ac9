/** Reads what each user has, and which members apply limits. */

import type { Client, MemberStatus, RequestOptions } from '../client/index.js'
import { Maintenance, type UserUsage } from '../client/internal.js'
import type { EndpointReading } from './endpoint-reading.js'

interface AskedMember {
  readonly id: bigint
  readonly reading: EndpointReading | undefined
  readonly status: MemberStatus | undefined
}

/** What a member reports about the users. etcd reports none. */
export interface UsersReading {
  /** Whether that member applies the limits. */
  readonly isIsolated: boolean
  /** Largest first. */
  readonly usages: readonly UserUsage[]
}

/** Asks the member in use. Rejects with the client's errors. */
export async function readUsers(client: Client, request?: RequestOptions): Promise<UsersReading> {
  const options = { ...request, intent: 'read' } as const
  return toReading(await client.rpc(Maintenance.status, { asksAboutUsers: true }, options))
}

function toReading(status: { userUsages: UserUsage[]; isolatesUsers: boolean }): UsersReading {
  const usages = status.userUsages.sort((a, b) => b.bytes - a.bytes)
  return { isIsolated: status.isolatesUsers, usages }
}

/** What is known about users and their limits. */
export interface UsersSurvey {
  readonly readings: ReadonlyMap<bigint, UsersReading>
  /** Known only to root. */
  readonly roles: readonly string[] | undefined
}

/** Asks each of the members, which apply limits by their own flags and versions. Never rejects. */
export async function surveyUsers(
  members: readonly AskedMember[],
  request: RequestOptions,
): Promise<UsersSurvey> {
  const asked = members.filter(({ status }) => status?.leader && !status.isLearner)
  const readings = new Map<bigint, UsersReading>()
  const read = async ({ id, reading }: AskedMember) => {
    const { client, endpoint } = reading!
    const status = await client.maintenance.probe(endpoint, request).readUsers()
    // An address can stand for several members.
    readings.set(status.header?.memberId ?? id, toReading(status))
  }
  const [roles] = await Promise.all([
    asked[0]?.reading?.client.auth.roles.list(request).catch(() => undefined),
    Promise.allSettled(asked.map(read)),
  ])
  return { readings, roles }
}
