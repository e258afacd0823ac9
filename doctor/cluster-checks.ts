/** Runs all checks of a cluster, for `conclave doctor` and the dashboard. */

import {
  checkAlarms,
  checkConnection,
  checkMembers,
  checkProxy,
  checkQuorum,
} from './availability.js'
import { checkCertificates } from './certificates.js'
import { checkClientCertificates, checkRevocations } from './client-certificates.js'
import { checkClocks, findClusterOffsetMs } from './clocks.js'
import { checkHistoryGrowth } from './history-growth.js'
import { checkAuthentication, checkBackups } from './protection.js'
import { type CheckName, CLUSTER_CHECKS, type Outcome } from './report.js'
import { checkDisks, checkSpace, checkVersions } from './resources.js'
import type { Survey } from './survey.js'
import { checkUsers } from './users.js'

const OF_MEMBERS = [
  checkQuorum,
  checkMembers,
  checkAlarms,
  checkSpace,
  checkHistoryGrowth,
  checkUsers,
  checkDisks,
  checkClocks,
  checkVersions,
  checkBackups,
  checkAuthentication,
  checkProxy,
]

const without = (...names: CheckName[]) => CLUSTER_CHECKS.filter((name) => !names.includes(name))
const FOR_EACH_MEMBER = without('connection', 'quorum', 'alarms', 'authentication', 'proxy')

/** Judges a survey. Sends no requests. @param localMs this machine's wall clock. */
export function checkCluster(survey: Survey, localMs: number): Outcome[] {
  const nowMs = localMs + findClusterOffsetMs(survey)
  const outcomes = [
    ...checkConnection(survey),
    ...checkCertificates(survey, nowMs),
    ...checkClientCertificates(survey, nowMs),
    ...checkRevocations(survey),
  ]
  const skip = (checks: readonly CheckName[], reason: string) =>
    checks.map((check) => ({ check, reason }))
  if (survey.members.length === 0)
    return [...outcomes, ...skip(without('connection'), 'No member could be asked.')]
  return [
    ...outcomes,
    ...OF_MEMBERS.flatMap((check) => [...check(survey)]),
    ...skip(survey.knowsAllMembers ? [] : FOR_EACH_MEMBER, 'The member list could not be read.'),
  ]
}
