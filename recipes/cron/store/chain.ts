/**
 * Jobs that run after other jobs, as set by the option `after`.
 *
 * The transaction that records the end of a run also creates the runs that follow it, so each of
 * them is created exactly once. Its name contains the names of the previous run and of that run's
 * job.
 */

import { type Op, op } from '../../../client/index.js'
import { invalidArgument } from '../../../client/internal.js'
import type { ClaimContext } from '../worker/claim-context.js'
import { DEFAULTS, type JobRecord } from './job.js'
import type { LiveIndex } from './live-index.js'
import type { OpenRunRecord, RunRecord } from './records.js'

/** Maximum number of runs that one transaction creates. */
const CHAINED_RUNS_MAX = 50

/** Returns the operations that create the runs chained to an ended run. */
export function createChainedRunOps(
  { index, placement, keys }: ClaimContext,
  ended: RunRecord,
): Op[] {
  const followers = [...index.jobs.values()].filter(({ value }) => shouldRunAfter(value, ended))
  const lanes = followers.flatMap(({ value }) =>
    placement.lanesOf(value.name).map((lane) => ({ lane, value })),
  )
  return lanes.slice(0, CHAINED_RUNS_MAX).map(({ lane, value }) => {
    const open: OpenRunRecord = {
      ...lane,
      run: `${ended.run}-${ended.job}${ended.lane === '' ? '' : `@${ended.lane}`}`,
      scheduledMs: ended.scheduledMs,
      cause: 'chain',
      overlap: value.overlap ?? DEFAULTS.overlap,
      phase: 'waiting',
      dueMs: ended.endedMs,
      attempt: 1,
      losses: 0,
    }
    return op.put(keys.openRun(lane, open.run), JSON.stringify(open))
  })
}

function shouldRunAfter({ after }: JobRecord, { job, outcome }: RunRecord): boolean {
  if (after?.job !== job) return false
  const { on = 'success' } = after
  return on === 'end' || (on === 'success') === (outcome === 'success')
}

/**
 * Rejects a job that would eventually run after itself.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function checkChain(job: JobRecord, index: LiveIndex): void {
  const path = [job.name]
  let before = job.after?.job
  while (before !== undefined) {
    path.push(before)
    if (before === job.name)
      throw invalidArgument(`after.job must not lead back to the job itself: ${path.join(' < ')}.`)
    // The stored jobs may already contain a cycle.
    if (path.length > index.jobs.size + 2) return
    before = index.jobs.get(before)?.value.after?.job
  }
}
