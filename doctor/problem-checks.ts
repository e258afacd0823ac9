/** Reports the work that the instances of services say they cannot do. */

import { formatFailure } from '../recipes/core/failure-record.js'
import type { Problem } from '../recipes/core/scope/problems.js'
import { spellPath } from '../recipes/inspect/catalog.js'
import type { InspectListOptions, Inspector } from '../recipes/inspect/inspector.js'
import { readProblems, type SharedProblem } from '../recipes/inspect/problems.js'
import { Reader } from '../recipes/inspect/reader.js'
import { countOf, formatSpan } from '../recipes/inspect/wording.js'
import type { Finding } from './report.js'

/** A leader's callback counts as failing from this many failures in a row. */
const LEADER_FAILURES_MIN = 3
/** How long a new instance may take to pass its health check, beyond the check's own limit. */
const START_MS_MAX = 45_000
const REFUSED = 'Fix the cause. The instance keeps trying.'
const FIX_CHECK = 'Fix what the check reports. The instance gets no requests until it passes.'

/** The severity, the problem and the remedy for each kind. */
const TEXTS: Record<Problem['kind'], readonly [Finding['severity'], string, string]> = {
  leader: ['error', 'failing', "Read the stack in 'conclave leaders <leader>', and fix the cause."],
  election: [
    'error',
    'cannot campaign',
    'Fix the cause. If a callback does not stop, restart its instance.',
  ],
  shard: ['error', 'failing', "Read the stack in 'conclave shards <set>', and fix the cause."],
  handover: [
    'error',
    'does not stop',
    'Restart its instance, and make the callback obey its signal.',
  ],
  shards: ['error', 'cannot take shards', REFUSED],
  jobs: ['error', 'cannot run its jobs', REFUSED],
  consumer: ['error', 'cannot consume', REFUSED],
  registration: ['error', 'cannot register', REFUSED],
  health: ['warning', 'unhealthy', FIX_CHECK],
  starting: ['warning', 'not ready', FIX_CHECK],
  config: [
    'warning',
    'configuration not in use',
    'Correct the value or the permission. Meanwhile, the instances use the last valid value or the default.',
  ],
  subscription: ['warning', 'subscriber is behind', 'Look at its handler or loop.'],
}

/** Checks the elections, or all other work of services. @throws {ConclaveError} */
export async function checkProblems(
  { client, prefix }: Inspector,
  check: 'leaders' | 'services',
  page: InspectListOptions,
  nowMs: number,
) {
  const reader = new Reader(client, prefix, page)
  const root = `${reader.coordinatorKeys.leaders}/`
  const all = page.after === undefined ? await readProblems(reader) : []
  const findings = all
    .filter(({ kind }) => (kind === 'leader' || kind === 'election') === (check === 'leaders'))
    .filter((one) => isLasting(one, nowMs))
    .map((one): Finding => {
      const [severity, problem, remedy] = TEXTS[one.kind]
      const subject = check === 'leaders' ? spellPath(one.name.slice(root.length)) : one.service
      return { check, severity, subject, problem, detail: describe(one, nowMs), remedy }
    })
  return { findings, isPartial: reader.isPartial }
}

function isLasting({ kind, count, sinceMs }: SharedProblem, nowMs: number): boolean {
  if (kind === 'starting') return nowMs - sinceMs > START_MS_MAX
  return kind !== 'leader' || count >= LEADER_FAILURES_MIN
}

function describe(problem: SharedProblem, nowMs: number): string {
  const { kind, name, failure, count, instance, instances, sinceMs } = problem
  const where = instances > 1 ? `${instance} and ${countOf(instances - 1, 'other')}` : instance
  const span = formatSpan(nowMs - sinceMs)
  const what =
    kind === 'leader'
      ? `Its callback has thrown ${count} times in ${span}`
      : `'${spellPath(name)}', for ${span}`
  return `${what}, on ${where}: ${formatFailure(failure)}`
}
