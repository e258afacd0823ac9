/** Checks jobs, queues, locks and lost work, one page at a time. */

import type { InspectListOptions, Inspector } from '../inspector.js'
import type { InspectorPage, JobSummary, LockSummary, QueueSummary } from '../summaries.js'
import { countOf, formatSpan } from '../wording.js'
import { checkLosses } from './losses.js'
import type { Finding, RECIPE_CHECKS } from './report.js'

const OLD_LOCK_MS = 5 * 60_000
const OLD_ITEM_MS = 5 * 60_000

/** The name of a check of recipes. */
export type RecipeCheck = (typeof RECIPE_CHECKS)[number]

type Problem = Omit<Finding, 'check' | 'subject'>

/** Checks one page of a list. @param nowMs the time that the page shows. @throws {ConclaveError} */
export async function checkRecipes(
  inspector: Inspector,
  check: RecipeCheck,
  page: InspectListOptions,
  nowMs: number,
) {
  const judge = <T extends { readonly name: string; readonly path?: string }>(
    { items, next, isPartial }: InspectorPage<T>,
    findProblems: (item: T, nowMs: number) => (Problem | false)[],
  ) => {
    const findings = items.flatMap((item) => {
      const subject = item.name === item.path ? `./${item.path}` : item.name
      return findProblems(item, nowMs).flatMap((one): Finding[] =>
        one ? [{ check, subject, ...one }] : [],
      )
    })
    return { findings, checked: items.length, next, isPartial }
  }
  if (check === 'losses') return checkLosses(inspector, page, nowMs)
  if (check === 'jobs') return judge(await inspector.jobs(page), findJobProblems)
  if (check === 'queues') return judge(await inspector.queues(page), findQueueProblems)
  return judge(await inspector.locks(page), findLockProblems)
}

function findJobProblems(
  { last, overdueMs, nodes, nextMs }: JobSummary,
  nowMs: number,
): (Problem | false)[] {
  const isOrphan = nodes.length === 0
  const orphanRemedy = "Start its service, or remove the job with 'conclave cron rm <job>'."
  return [
    overdueMs !== undefined && {
      severity: 'error',
      problem: `late by ${formatSpan(nowMs - overdueMs)}`,
      detail: isOrphan ? 'No running instance declares it.' : `It should run on ${nodes[0]}.`,
      remedy: isOrphan
        ? orphanRemedy
        : 'Check that the instances reach the cluster, and their clocks.',
    },
    last !== undefined &&
      ['failure', 'timeout', 'lost'].includes(last.outcome) && {
        severity: 'error',
        problem: last.outcome === 'failure' ? 'failing' : `last run: ${last.outcome}`,
        detail: last.error ?? `It ran on ${last.node}.`,
        remedy: "Read 'conclave cron history <job>', fix the cause, and trigger the job again.",
      },
    isOrphan &&
      nextMs !== undefined &&
      overdueMs === undefined && {
        severity: 'warning',
        problem: 'will not run',
        detail: 'No running instance declares it.',
        remedy: orphanRemedy,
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
      severity: 'error',
      problem: countOf(dead, 'dead letter'),
      detail: 'Items failed on every attempt.',
      remedy:
        "Read 'conclave queue dead <queue> --by-error', fix the cause, and requeue or purge them.",
    },
    error !== undefined && {
      severity: 'error',
      problem: 'failing',
      detail: `${waiting}, and the oldest are being retried: ${error}`,
      remedy: "Fix the cause. 'conclave queue pause <queue>' saves attempts meanwhile.",
    },
    isStopped && {
      severity: 'warning',
      problem: paused ? 'paused' : 'no consumer',
      detail: `${waiting}.`,
      remedy: paused
        ? "Run 'conclave queue resume <queue>'."
        : 'Start the service that consumes it.',
    },
    !isStopped &&
      ageMs > OLD_ITEM_MS && {
        severity: 'warning',
        problem: `behind by ${formatSpan(ageMs)}`,
        detail: `${waiting} and ${countOf(consumers, 'consumer')}.`,
        remedy: "Look for handlers that hang with 'conclave queue peek <queue>', or add consumers.",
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
        severity: 'warning',
        problem: `held for ${formatSpan(heldMs)}`,
        detail: `${first!.owner.slice(0, 200) || 'A client'} holds it, with ${countOf(waiting, 'waiter')}.`,
        remedy: "Restart the holder if it hangs. 'conclave locks <lock>' shows it.",
      },
  ]
}
