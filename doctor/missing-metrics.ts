/** Says for which members a check could not run, and why. */

import type { MetricName } from './endpoint-reading.js'
import type { CheckName, NotChecked } from './report.js'
import type { SurveyedMember } from './survey.js'

/**
 * Returns one outcome for each reason why members have not reported a metric.
 *
 * @param what what the metric tells, for the reason.
 */
export function listMissing(
  check: CheckName,
  members: readonly SurveyedMember[],
  metric: MetricName,
  what = 'this',
): NotChecked[] {
  const namesByReason = new Map<string, string[]>()
  for (const member of members.filter(({ metrics }) => metrics?.find(metric) === undefined)) {
    const reason = explain(member, what)
    namesByReason.getOrInsert(reason, []).push(member.name)
  }
  return [...namesByReason].map(([reason, names]) => ({
    check,
    reason: `${names.join(', ')}: ${reason}`,
  }))
}

function explain({ metrics, reading, hasResponded }: SurveyedMember, what: string): string {
  if (metrics !== undefined) return `etcd does not report ${what}.`
  if (reading === undefined) return 'not among the endpoints.'
  if (!hasResponded) return 'no response at the advertised URL.'
  return reading.metricsProblem ?? "the endpoint does not serve the member's metrics."
}
