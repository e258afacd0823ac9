/** The results of checks. `conclave doctor -w json` prints these types, so names and fields stay. */

/** The checks of the cluster, in the order of a report. */
export const CLUSTER_CHECKS = [
  'connection',
  'quorum',
  'members',
  'alarms',
  'space',
  'disk',
  'clocks',
  'versions',
  'certificates',
  'backups',
  'authentication',
  'proxy',
] as const

/** The checks of recipes. */
export const RECIPE_CHECKS = [
  'jobs',
  'queues',
  'topics',
  'locks',
  'leaders',
  'shards',
  'services',
  'losses',
] as const

/** The name of a check. */
export type CheckName = (typeof CLUSTER_CHECKS | typeof RECIPE_CHECKS)[number]

const SEVERITIES = ['error', 'warning', 'note'] as const

/** Something that is wrong. */
export interface Finding {
  readonly check: CheckName
  /** `error`: act now. `warning`: act soon. `note`: may be intended. */
  readonly severity: (typeof SEVERITIES)[number]
  /** `cluster`, or the name of a member, endpoint, flag, service, job, queue, topic, lock or set of shards. */
  readonly subject: string
  /** A few words, such as `late by 5m`. */
  readonly problem: string
  /** What was found, in sentences. */
  readonly detail: string
  /** What to do, in sentences. */
  readonly remedy: string
}

/** A finding, before it has its check and its subject. */
export type Verdict = Omit<Finding, 'check' | 'subject'>

/** A check that could not run, or only in part. */
export interface NotChecked {
  readonly check: CheckName
  readonly reason: string
}

/** One result of a check. A check without any has passed. */
export type Outcome = Finding | NotChecked

/** The results of several checks. */
export interface Report {
  /** Errors first, notes last. */
  readonly findings: readonly Finding[]
  readonly notChecked: readonly NotChecked[]
  /** The checks that ran completely and found nothing. */
  readonly passed: readonly CheckName[]
}

/** Sorts the outcomes of the given checks, and drops those of other checks. */
export function createReport(checks: readonly CheckName[], outcomes: readonly Outcome[]): Report {
  const sorted = checks.flatMap((name) => outcomes.filter(({ check }) => check === name))
  const findings = sorted.filter((one) => 'severity' in one)
  return {
    findings: SEVERITIES.flatMap((level) => findings.filter(({ severity }) => severity === level)),
    notChecked: sorted.filter((one) => 'reason' in one),
    passed: checks.filter((name) => !sorted.some(({ check }) => check === name)),
  }
}
