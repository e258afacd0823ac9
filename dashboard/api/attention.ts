/** Queries for the overview: which jobs, queues, locks and members need attention. */

import { hasCode } from '../../recipes/core/errors.js'
import type {
  InspectorPage,
  JobSummary,
  LockSummary,
  QueueSummary,
} from '../../recipes/inspect/summaries.js'
import { countOf, formatSpan } from '../../recipes/inspect/wording.js'
import { type Context, toPage } from './context.js'
import { PROBE_TIMEOUT_MS } from './member-probe.js'
import type { Params } from './params.js'

/** Something that needs attention. */
export interface Finding {
  /** The view that shows it, and its name there. */
  readonly view: 'cron' | 'queues' | 'locks' | 'services' | 'cluster'
  readonly name: string
  readonly tone: 'bad' | 'warn'
  /** A few words, such as `late`. */
  readonly problem: string
  readonly detail: string
}

type Problem = Omit<Finding, 'view' | 'name'>

/** The page repeats the first check of each kind, and makes the later ones less often. */
const CHECKED = { first: 100, later: 1_000 }
const OLD_LOCK_MS = 5 * 60_000
const OLD_ITEM_MS = 5 * 60_000

export const queries = {
  checkJobs: (context: Context, params: Params) =>
    check(context, params, 'cron', (page) => context.inspector.jobs(page), findJobProblems),

  checkQueues: (context: Context, params: Params) =>
    check(context, params, 'queues', (page) => context.inspector.queues(page), findQueueProblems),

  checkLocks: (context: Context, params: Params) =>
    check(context, params, 'locks', (page) => context.inspector.locks(page), findLockProblems),

  /** Members and alarms have no history, so there is no finding while the visitor looks back. */
  async checkCluster(context: Context): Promise<Finding[]> {
    if (context.read.revision !== undefined) return []
    const members = context.client.endpoints.map((endpoint) => checkMember(context, endpoint))
    return (await Promise.all([checkAlarms(context), ...members])).flat()
  },
}

async function checkAlarms({ client, request }: Context): Promise<Finding[]> {
  const alarms = await client.maintenance.alarms(request).catch((error: unknown) => {
    if (hasCode(error, 'permission-denied')) return []
    throw error
  })
  return alarms.map(({ memberId, kind }) => ({
    view: 'cluster',
    name: `member ${BigInt.asUintN(64, memberId).toString(16)}`,
    tone: 'bad',
    problem: `alarm: ${kind}`,
    detail: 'The cluster refuses writes until the alarm is disarmed.',
  }))
}

async function checkMember({ client, request }: Context, endpoint: string): Promise<Finding[]> {
  try {
    await client.maintenance.status(endpoint, { ...request, timeoutMs: PROBE_TIMEOUT_MS })
    return []
  } catch (error) {
    if (hasCode(error, 'permission-denied')) return []
    const detail = 'The member does not respond to the dashboard.'
    return [{ view: 'cluster', name: endpoint, tone: 'bad', problem: 'unreachable', detail }]
  }
}

async function check<T extends { readonly name: string; readonly path?: string }>(
  context: Context,
  params: Params,
  view: Finding['view'],
  list: (page: ReturnType<typeof toPage> & { limit: number }) => Promise<InspectorPage<T>>,
  findProblems: (item: T, nowMs: number) => (Problem | false)[],
) {
  const limit = params.has('after') ? CHECKED.later : CHECKED.first
  const { items, next, isPartial } = await list({ ...toPage(context, params), limit })
  const findings = items.flatMap((item) =>
    findProblems(item, context.nowMs).flatMap((problem): Finding[] =>
      problem
        ? [{ view, name: item.name === item.path ? `./${item.path}` : item.name, ...problem }]
        : [],
    ),
  )
  return { findings, checked: items.length, next, isPartial }
}

function findJobProblems(
  { last, overdueMs, nodes, nextMs }: JobSummary,
  nowMs: number,
): (Problem | false)[] {
  const isOrphan = nodes.length === 0
  return [
    overdueMs !== undefined && {
      tone: 'bad',
      problem: `late by ${formatSpan(nowMs - overdueMs)}`,
      detail: isOrphan ? 'No running instance declares it.' : `It should run on ${nodes[0]}.`,
    },
    last !== undefined &&
      ['failure', 'timeout', 'lost'].includes(last.outcome) && {
        tone: 'bad',
        problem: last.outcome === 'failure' ? 'failing' : `last run: ${last.outcome}`,
        detail: last.error ?? `It ran on ${last.node}.`,
      },
    isOrphan &&
      nextMs !== undefined &&
      overdueMs === undefined && {
        tone: 'warn',
        problem: 'will not run',
        detail: 'No running instance declares it.',
      },
  ]
}

function findQueueProblems(
  { dead, depth, consumers, paused, oldestMs, error }: QueueSummary,
  nowMs: number,
): (Problem | false)[] {
  const waiting = `It has ${countOf(depth, 'item')}`
  const ageMs = nowMs - (oldestMs ?? nowMs)
  const isStopped = depth > 0 && (paused || consumers === 0)
  return [
    dead > 0 && {
      tone: 'bad',
      problem: countOf(dead, 'dead letter'),
      detail: 'Items failed on every attempt. Requeue or purge them.',
    },
    error !== undefined && {
      tone: 'bad',
      problem: 'failing',
      detail: `${waiting}, and the oldest are being retried: ${error}`,
    },
    isStopped && {
      tone: 'warn',
      problem: paused ? 'paused' : 'no consumer',
      detail: `${waiting}.`,
    },
    !isStopped &&
      ageMs > OLD_ITEM_MS && {
        tone: 'warn',
        problem: `behind by ${formatSpan(ageMs)}`,
        detail: `${waiting} and ${countOf(consumers, 'consumer')}.`,
      },
  ]
}

/** An election is meant to be held for long, and without a Coordinator it looks like a lock. */
function findLockProblems(
  { kind, holders: [first], waiting }: LockSummary,
  nowMs: number,
): (Problem | false)[] {
  const heldMs = nowMs - (first?.sinceMs ?? nowMs)
  return [
    kind !== 'lock-or-leader' &&
      heldMs > OLD_LOCK_MS && {
        tone: 'warn',
        problem: `held for ${formatSpan(heldMs)}`,
        detail: `${first!.owner.slice(0, 200) || 'A client'} holds it, with ${countOf(waiting, 'waiter')}.`,
      },
  ]
}
