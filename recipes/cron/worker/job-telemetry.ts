/** Reports the runs of jobs, the ticks that do not run, and the runs that are overdue. */

import { type Activity, recipeTelemetry } from '../../../client/internal.js'
import { Slices } from '../../core/slices.js'
import type { JobRecord } from '../store/job.js'
import type { IndexedJob, LiveIndex } from '../store/live-index.js'
import type { OpenRunRecord } from '../store/records.js'
import { computeStartMs } from '../store/ticks.js'
import type { ClaimContext } from './claim-context.js'
import { findNextDueMs } from './decide.js'
import { createLaneView } from './lane-view.js'
import type { Step } from './step.js'

/** Reports the start of a run. Jitter and the delay before a retry do not count as lateness. */
export function observeRun(context: ClaimContext, open: OpenRunRecord): Activity | undefined {
  const { observer } = recipeTelemetry
  if (observer === undefined) return undefined
  const { clock } = context.client
  const { value, ticks } = context.index.jobs.get(open.job)!
  const dueMs =
    open.cause === 'tick' && open.attempt === 1
      ? Math.max(computeStartMs(value, ticks, open.scheduledMs), value.times?.atMs ?? 0)
      : open.dueMs
  return observer.start(clock, {
    type: 'job.run',
    name: open.job,
    group: context.keys.group,
    handler: getHandlerName(value),
    attempt: open.attempt,
    lateMs: Math.max(0, clock.wall() - dueMs),
  })
}

/** Reports the ticks that a committed step has missed or skipped. */
export function observeStep({ keys }: ClaimContext, job: JobRecord, step: Step): void {
  const { observer } = recipeTelemetry
  if (observer === undefined) return
  const subject = { group: keys.group, handler: getHandlerName(job) }
  const skipped = step.drops.reduce((sum, { count }) => sum + count, -step.missed)
  if (step.missed > 0) observer.countDropped({ ...subject, outcome: 'missed', count: step.missed })
  if (skipped > 0) observer.countDropped({ ...subject, outcome: 'skipped', count: skipped })
}

/**
 * Returns, for each handler of the group, how long a due run has been waiting for any node to start
 * it, in milliseconds. It reads the node's index, so it also works while the cluster is down.
 */
export async function measureOverdue({
  client,
  index,
}: ClaimContext): Promise<Map<string, number>> {
  const overdue = new Map<string, number>()
  const slices = new Slices(client.clock)
  for (const job of index.jobs.values()) {
    const handler = getHandlerName(job.value)
    const ms = client.clock.wall() - findJobDueMs(index, job)
    overdue.set(handler, Math.max(ms, overdue.get(handler) ?? 0))
    if (slices.count()) await slices.next()
  }
  return overdue
}

function findJobDueMs(index: LiveIndex, job: IndexedJob): number {
  const { name } = job.value
  let lanes = [...index.placement.assign(job.value).lanes.keys()]
  // A job that no node can run is overdue too.
  if (lanes.length === 0) lanes = index.lanesOf(name).map(({ id }) => id.lane)
  if (lanes.length === 0) lanes = ['']
  const views = lanes.map((lane) => createLaneView(index, job, { job: name, lane }, false))
  return Math.max(Math.min(...views.map(findNextDueMs)), job.value.times?.atMs ?? 0)
}

function getHandlerName({ handler, name }: JobRecord): string {
  return handler ?? name
}
