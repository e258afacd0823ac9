/**
 * Decides which members work, and how many more may fail, for `conclave doctor` and the dashboard.
 * A member works if a write that was sent through it has committed.
 */

import { hasCode } from '../recipes/core/errors.js'
import { isRefusal } from './auth-state.js'
import { type EndpointReading, hasCommitted, parseMemberId } from './endpoint-reading.js'
import type { Survey, SurveyedMember } from './survey.js'

/**
 * - `up`: a write through it has committed. A learner takes none, and only has to know a leader.
 * - `no writes`: it knows a leader, but a write through it has failed, as when its disk hangs.
 * - `down`: it does not respond, and its peers have lost it.
 * - `out of reach`: it does not respond here, but its peers have not lost it.
 * - `not asked`: nothing shows a fault, but no write could be sent through it.
 */
export type MemberHealth =
  'up' | 'not started' | 'no leader' | 'no writes' | 'down' | 'out of reach' | 'not asked'

/** Returns the health of a member. */
export function judgeMember(member: SurveyedMember, survey: Survey): MemberHealth {
  const { listed, reading, status, hasLeader, hasResponded } = member
  if (listed?.name === '') return 'not started'
  if (hasCommitted(reading)) return 'up'
  if (hasLeader === false) return 'no leader'
  if (findWriteFailure(reading) !== undefined) return 'no writes'
  if (status?.isLearner) return 'up'
  if (findPresence(member, survey) === 'down') return 'down'
  return reading && !hasResponded ? 'out of reach' : 'not asked'
}

/** Returns whether the cluster commits entries, or why not. Undefined if the survey cannot tell. */
export function judgeQuorum(survey: Survey): 'commits' | 'no leader' | 'no writes' | undefined {
  const { members } = survey
  const readings = listReadings(survey)
  if (readings.some(hasCommitted)) return 'commits'
  const isLed = members.some(({ hasLeader }) => hasLeader)
  if (!isLed && members.some(({ hasLeader }) => hasLeader === false)) return 'no leader'
  return readings.some((one) => findWriteFailure(one) !== undefined) ? 'no writes' : undefined
}

/**
 * Counts the voters that may still fail: -1 without a quorum, and undefined if the survey cannot
 * tell. Members that were not asked count as working.
 */
export function countTolerated(survey: Survey): number | undefined {
  const quorum = judgeQuorum(survey)
  if (quorum !== 'commits') return quorum && -1
  if (!survey.knowsAllMembers) return undefined
  const voters = survey.members.filter(({ listed }) => !listed?.isLearner)
  const working = voters.filter((one) => ['up', 'not asked'].includes(judgeMember(one, survey)))
  return Math.max(0, working.length - Math.floor(voters.length / 2) - 1)
}

/** Returns the responses of the given endpoints, and then those of the members. */
export function listReadings({ endpoints, members }: Survey): EndpointReading[] {
  return [...endpoints, ...members.flatMap(({ reading }) => reading ?? [])]
}

/** Returns the error of a write through an endpoint that responds, unless its user was refused. */
export function findWriteFailure(reading: EndpointReading | undefined): unknown {
  const { write, error, metrics } = reading ?? {}
  if (write?.status === 'rejected') return isRefusal(write.reason) ? undefined : write.reason
  // A login with a password is a write too, and precedes the status.
  const isLate = hasCode(error, 'deadline-exceeded') || hasCode(error, 'unavailable')
  return isLate && metrics?.find('etcd_server_has_leader') === 1 ? error : undefined
}

/**
 * A member that does not respond here is up if all members with a leader are connected to it. The
 * others count only if there is no leader, and their connections may just not have timed out yet.
 */
export function findPresence(member: SurveyedMember, { members }: Survey) {
  if (member.hasResponded) return 'up'
  const led = members.filter(({ hasLeader }) => hasLeader)
  const views = (led.length > 0 ? led : members).map((other) => isConnected(other, member))
  if (views.includes(false)) return 'down'
  return led.length > 0 && views.includes(true) ? 'up' : 'unknown'
}

/** Undefined if `from` has not reported it. etcd lists only peers that it has been connected to. */
export function isConnected(from: SurveyedMember, to: SurveyedMember): boolean | undefined {
  if (from === to || from.metrics === undefined) return undefined
  return from.metrics.find('etcd_network_active_peers', { Remote: to.id.toString(16) }) === 1
}

/**
 * Returns the active alarms, with names such as `NOSPACE`. Without the response to a write, it takes
 * those that the members know. One that commits no writes may know old ones, so it counts last.
 */
export function listAlarms(survey: Survey): (readonly [bigint | undefined, string | undefined])[] {
  const [listed] = listReadings(survey).flatMap(({ write }) =>
    write?.status === 'fulfilled' && write.value ? [write.value] : [],
  )
  const working = survey.members.filter(({ reading }) => hasCommitted(reading))
  const all = listed ?? (working.length > 0 ? working : survey.members).flatMap(listKnownAlarms)
  return [...new Map(all.map((one) => [one.join(), one])).values()]
}

function listKnownAlarms({ status, metrics }: SurveyedMember) {
  if (status !== undefined)
    return status.errors.flatMap((text) => {
      const [, id = '0', type] = /(?:memberID:(\d+)\s+)?alarm:(\w+)/.exec(text) ?? []
      return type === undefined ? [] : [[BigInt(id), type] as const]
    })
  return (metrics?.list('etcd_debugging_server_alarms') ?? [])
    .filter(({ value }) => value > 0)
    .map(({ labels }) => [parseMemberId(labels['server_id']), labels['alarm_type']] as const)
}
