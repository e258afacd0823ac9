/** Reports the work that the instances of services say they cannot do. */

import { formatFailure } from '../recipes/core/failure-record.js'
import type { Problem } from '../recipes/core/scope/problems.js'
import { spellPath } from '../recipes/inspect/catalog.js'
import type { InspectListOptions, Inspector } from '../recipes/inspect/inspector.js'
import { readProblems, type SharedProblem } from '../recipes/inspect/problems.js'
import { Reader } from '../recipes/inspect/reader.js'
import { countOf, formatSpan, SHARD_PROBLEMS } from '../recipes/inspect/wording.js'
import type { Finding, Verdict } from './report.js'

type Reported = Omit<SharedProblem, 'name' | 'service'>

/** The callback of a leader or a shard counts as failing from this many failures in a row. */
const FAILURES_MIN = 3
/** How long a new instance may take to pass its health check, beyond the check's own limit. */
const START_MS_MAX = 45_000
const REFUSED = 'Fix the cause. The instance keeps trying.'
const FIX_CHECK = 'Fix what the check reports. The instance gets no requests until it passes.'
/** The remedy for a shard that no instance of its set takes. */
export const RESTART_SMALLEST =
  "Find the instance with too small a share in 'conclave shards <set>', and restart it."

/** The severity, the problem and the remedy for each kind. */
const TEXTS: Record<Problem['kind'], readonly [Finding['severity'], string, string]> = {
  leader: ['error', 'failing', "Read the stack in 'conclave leaders <leader>', and fix the cause."],
  election: [
    'error',
    'cannot campaign',
    'Fix the cause. If a callback does not stop, restart its instance.',
  ],
  shard: [
    'error',
    SHARD_PROBLEMS.shard,
    "Read the stack in 'conclave shards <set>', and fix the cause.",
  ],
  handover: [
    'error',
    SHARD_PROBLEMS.handover,
    'Restart its instance, and make the callback obey its signal.',
  ],
  shards: ['error', SHARD_PROBLEMS.shards, REFUSED],
  unowned: ['error', SHARD_PROBLEMS.unowned, RESTART_SMALLEST],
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

/** Checks the elections, or the other work of services besides shards. @throws {ConclaveError} */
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
    .filter(({ kind }) => !Object.hasOwn(SHARD_PROBLEMS, kind))
    .filter(({ kind }) => (kind === 'leader' || kind === 'election') === (check === 'leaders'))
    .filter((one) => isLasting(one, nowMs))
    .map((one): Finding => {
      const subject = check === 'leaders' ? spellPath(one.name.slice(root.length)) : one.service
      return { check, subject, ...toVerdict(one, `'${spellPath(one.name)}'`, nowMs) }
    })
  return { findings, isPartial: reader.isPartial }
}

/** Whether a problem is more than a passing failure. */
export function isLasting({ kind, count, sinceMs }: Reported, nowMs: number): boolean {
  if (kind === 'starting') return nowMs - sinceMs > START_MS_MAX
  return (kind !== 'leader' && kind !== 'shard') || count >= FAILURES_MIN
}

/** Describes a problem. @param names the work that has it, in quotes. */
export function toVerdict(reported: Reported, names: string, nowMs: number): Verdict {
  const { kind, failure, count, instance, instances, sinceMs } = reported
  const [severity, problem, remedy] = TEXTS[kind]
  const where = instances > 1 ? `${instance} and ${countOf(instances - 1, 'other')}` : instance
  const span = formatSpan(nowMs - sinceMs)
  const what =
    kind === 'leader'
      ? `Its callback has thrown ${count} times in ${span}`
      : `${names}, for ${span}`
  return { severity, problem, detail: `${what}, on ${where}: ${formatFailure(failure)}`, remedy }
}
