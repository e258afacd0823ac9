/** Checks jobs, queues, topics, locks, leaders, shards, services and lost work, one page at a time. */

import type { InspectListOptions, Inspector } from '../recipes/inspect/inspector.js'
import { Reader } from '../recipes/inspect/reader.js'
import type { InspectorPage, QueueSummary } from '../recipes/inspect/summaries.js'
import { countOf, formatSpan } from '../recipes/inspect/wording.js'
import { findJobProblems } from './job-checks.js'
import { checkElection, checkLock, readUsualHolds } from './lock-checks.js'
import { checkLosses } from './losses.js'
import { checkProblems } from './problem-checks.js'
import type { Finding, RECIPE_CHECKS, Verdict } from './report.js'
import { checkServices } from './service-checks.js'
import { checkShards } from './shard-checks.js'
import { checkTopics } from './topic-checks.js'

const OLD_ITEM_MS = 5 * 60_000

/** The name of a check of recipes. */
export type RecipeCheck = (typeof RECIPE_CHECKS)[number]

/** Checks one page of a list. @param nowMs the time that the page shows. @throws {ConclaveError} */
export async function checkRecipes(
  inspector: Inspector,
  check: RecipeCheck,
  page: InspectListOptions,
  nowMs: number,
) {
  const judge = <T extends { readonly name: string; readonly path?: string }>(
    { items, next, isPartial }: InspectorPage<T>,
    findProblems: (item: T, nowMs: number) => (Verdict | false)[],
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
  if (check === 'topics') return checkTopics(inspector, page)
  if (check === 'shards') return checkShards(inspector, page, nowMs)
  if (check === 'services' || check === 'leaders') {
    const own =
      check === 'services'
        ? await checkServices(inspector, page)
        : judge(await inspector.leaders(page), (one) => [checkElection(one)])
    const { findings, isPartial } = await checkProblems(inspector, check, page, nowMs)
    const both = [...findings, ...own.findings]
    return { ...own, findings: both, isPartial: isPartial || own.isPartial }
  }
  const locks = await inspector.locks(page)
  const reader = new Reader(inspector.client, inspector.prefix, page)
  const usual = await readUsualHolds(reader, locks.items, nowMs)
  return judge(locks, (one) => [checkLock(one, nowMs, usual.get(one.path))])
}

function findQueueProblems(
  { dead, depth, consumers, paused: isPaused, pausedUntilMs, oldestMs, error }: QueueSummary,
  nowMs: number,
): (Verdict | false)[] {
  const waiting = `It has ${countOf(depth, 'item')}`
  const ageMs = nowMs - (oldestMs ?? nowMs)
  // A pause that ends by itself is part of the work, unless items get old.
  const paused = isPaused && pausedUntilMs === undefined
  const isHeldBack =
    pausedUntilMs !== undefined && Math.max(ageMs, pausedUntilMs - nowMs) > OLD_ITEM_MS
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
      isHeldBack &&
      depth > 0 && {
        severity: 'warning',
        problem: `paused for ${formatSpan(pausedUntilMs - nowMs)} more`,
        detail: `${waiting}, and the oldest has waited for ${formatSpan(ageMs)}.`,
        remedy:
          "The pause ends by itself. If a handler keeps setting it, as after HTTP 429, find out why. 'conclave queue resume <queue>' ends it now.",
      },
    !isStopped &&
      !isHeldBack &&
      ageMs > OLD_ITEM_MS && {
        severity: 'warning',
        problem: `behind by ${formatSpan(ageMs)}`,
        detail: `${waiting} and ${countOf(consumers, 'consumer')}.`,
        remedy: "Look for handlers that hang with 'conclave queue peek <queue>', or add consumers.",
      },
  ]
}
