/** Checks what each user has against the user's limits. */

import { LIMIT_NAMES, type UserUsage } from '../client/internal.js'
import type { Outcome } from './report.js'
import type { Survey } from './survey.js'

/** Use of a limit, in percent, from which a check warns, and from which writes no longer fit. */
const PERCENT = { warning: 80, error: 99 }

/** Checks that users have limits, and room below them. */
export function* checkUsers({ members, users }: Survey): Iterable<Outcome> {
  const all = members.flatMap(({ id }) => users?.readings.get(id) ?? [])
  const isolated = all.find(({ isIsolated }) => isIsolated)
  for (const usage of isolated?.usages ?? []) yield* checkUsage(usage)
  const open = members.filter(({ id }) => users?.readings.get(id)?.isIsolated === false)
  if (open.length === 0) return
  const roles = users?.roles ?? []
  const expectsLimits = isolated !== undefined || roles.some((role) => role.startsWith('limits:'))
  const hasSeveralUsers = all.some(({ usages }) => usages.length > 1)
  if (expectsLimits || hasSeveralUsers)
    yield {
      check: 'space',
      severity: expectsLimits ? 'warning' : 'note',
      subject: isolated ? open.map(({ name }) => name).join(', ') : 'cluster',
      problem: 'users have no limits',
      detail: `${expectsLimits ? 'The limits that you have set are off. ' : ''}One user can fill the store, or revoke the leases of another.`,
      remedy: "See who uses what with 'conclave du', and run all members with --isolate-users.",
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
