/**
 * How the limits of a user are stored, and how a member refuses a write that exceeds them.
 *
 * They are the name of a role without permissions, such as `limits:orders:bytes=1048576,keys=500`.
 * Members of every version and backups keep a role, and only root can change it.
 */

import { BACKLOG_REFUSED } from './backlog.js'

/** What a user's limits count. */
export const LIMIT_NAMES = ['bytes', 'keys', 'leases'] as const

/** The limits of one user. */
export type UserLimits = Record<(typeof LIMIT_NAMES)[number], number>

/** Start of the text of a refusal. Its first part makes clients report `no-space`. */
export const USER_REFUSED = `${BACKLOG_REFUSED}The user `

/** Start of the text of a refusal for another user's lease. The rest is for the user. */
export const LEASE_REFUSED = 'conclave: permission denied: '

/** Start of the text of a refusal for the client that holds the most memory. */
export const CLIENT_REFUSED = 'conclave: no memory for the client: '

/** Returns the sentences in the text of these refusals; undefined for any other error. */
export function readUserRefusal(text: string): string | undefined {
  if (text.startsWith(CLIENT_REFUSED)) return text.slice(CLIENT_REFUSED.length)
  if (text.startsWith(USER_REFUSED)) return text.slice(BACKLOG_REFUSED.length)
  return text.startsWith(LEASE_REFUSED) ? text.slice(LEASE_REFUSED.length) : undefined
}

/** Returns the name of the role that sets these limits. Those that are 0 keep their default. */
export function formatLimitsRole(user: string, limits: Partial<UserLimits>): string | undefined {
  const pairs = LIMIT_NAMES.filter((name) => limits[name]).map((name) => `${name}=${limits[name]}`)
  return pairs.length === 0 ? undefined : `limits:${user}:${pairs.join()}`
}

/** Returns the limits that a role sets for a user; undefined for any other role. */
export function parseLimitsRole(user: string, role: string): Partial<UserLimits> | undefined {
  const prefix = `limits:${user}:`
  if (!role.startsWith(prefix)) return undefined
  const limits: Partial<UserLimits> = {}
  for (const pair of role.slice(prefix.length).split(',')) {
    const [, name, number] = /^(bytes|keys|leases)=([1-9]\d{0,15})$/.exec(pair) ?? []
    if (name === undefined) return undefined
    limits[name as keyof UserLimits] = Math.min(Number(number), Number.MAX_SAFE_INTEGER)
  }
  return limits
}
