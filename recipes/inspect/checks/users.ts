/** Reads what each user has, and checks it against the user's limits. */

import type { Client, RequestOptions } from '../../../client/index.js'
import { LIMIT_NAMES, Maintenance, type UserUsage } from '../../../client/internal.js'
import type { Outcome } from './report.js'

/** Use of a limit, in percent, from which a check warns, and from which writes no longer fit. */
const PERCENT = { warning: 80, error: 99 }

/** What a member reports about the users. etcd and older members report none. */
export interface UsersReading {
  /** Whether that member applies the limits. */
  readonly isIsolated: boolean
  /** Largest first. */
  readonly usages: readonly UserUsage[]
}

/** Asks the member in use. Rejects with the client's errors. */
export async function readUsers(client: Client, request?: RequestOptions): Promise<UsersReading> {
  const options = { ...request, intent: 'read' } as const
  const status = await client.rpc(Maintenance.status, { asksAboutUsers: true }, options)
  const usages = status.userUsages.sort((a, b) => b.bytes - a.bytes)
  return { isIsolated: status.isolatesUsers, usages }
}

/** Checks that users have limits, and room below them. */
export function* checkUsers({ users }: { users?: UsersReading | undefined }): Iterable<Outcome> {
  if (users?.isIsolated) for (const usage of users.usages) yield* checkUsage(usage)
  else if (users !== undefined && users.usages.length > 1)
    yield {
      check: 'space',
      severity: 'note',
      subject: 'cluster',
      problem: 'users have no limits',
      detail: 'One user can fill the store, or revoke the leases of another.',
      remedy: "See who uses what with 'conclave du', and start all members with --isolate-users.",
    }
}

function* checkUsage(usage: UserUsage): Iterable<Outcome> {
  const shortages = LIMIT_NAMES.map((name) => ({
    percent: Math.floor((100 * usage[name]) / usage[`${name}Max`]),
    of: `its limit on ${name}`,
    detail: `It has ${usage[name]} ${name}, and its limit is ${usage[`${name}Max`]}.`,
    raise: `the limit with 'conclave credentials ${usage.users.length > 1 ? '<user>' : usage.users} --max-${name}'`,
  }))
  if (usage.keys + usage.leases > 0)
    shortages.push({
      percent: usage.storePercent,
      of: 'its room in the store',
      detail: `It has ${usage.bytes} bytes in ${usage.keys} keys. The fuller the store is, the less room a user has, whatever its limits.`,
      raise: '--quota-backend-bytes and the heap of the members',
    })
  const { percent, of, detail, raise } = shortages.sort((a, b) => b.percent - a.percent)[0]!
  if (percent >= PERCENT.warning)
    yield {
      check: 'space',
      severity: percent >= PERCENT.error ? 'error' : 'warning',
      subject: usage.users.join(' + '),
      problem: `user at ${percent}% of ${of}`,
      detail: `${detail} At 100%, the cluster refuses its new data.`,
      remedy: `See who uses what with 'conclave du'. Remove what it does not need, or raise ${raise}.`,
    }
}
