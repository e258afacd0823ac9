/**
 * Jobs that run after other jobs, as set by the option `after`.
 *
 * The transaction that records the end of a run also creates the runs that follow it, so each of
 * them is created exactly once. Its name contains the names of the previous run and of that run's
 * job.
 */

import { compare, type Op, op } from '../../../client/index.js'
import { openRunCodec } from '../store/codecs.js'
import type { JobRecord } from '../store/job.js'
import { noteNode } from '../store/placement.js'
import type { OpenRunRecord, RunRecord } from '../store/records.js'
import type { ClaimContext } from './claim-context.js'

/** Maximum number of runs that one transaction creates. */
const CHAINED_RUNS_MAX = 1_000

/** Returns the operations that create the runs chained to an ended run. */
export function createChainedRunOps(
  { index, keys, reports }: ClaimContext,
  ended: RunRecord,
): Op[] {
  const ops: Op[] = []
  for (const { key, value } of index.followersOf(ended.job)) {
    if (!shouldRunAfter(value, ended)) continue
    for (const [lane, workers] of index.placement.assign(value).lanes) {
      if (ops.length >= CHAINED_RUNS_MAX) {
        reports.reportChainTooWide(ended.job, CHAINED_RUNS_MAX)
        return ops
      }
      const open: OpenRunRecord = {
        ...{ job: value.name, lane },
        ...noteNode(value, workers),
        run: `${ended.run}-${ended.job}${ended.lane === '' ? '' : `@${ended.lane}`}`,
        scheduledMs: ended.scheduledMs,
        cause: 'chain',
        overlap: value.overlap ?? 'buffer-all',
        phase: 'waiting',
        dueMs: ended.endedMs,
        attempt: 1,
        losses: 0,
      }
      const put = op.put(keys.openRun(open, open.run), openRunCodec.encode(open))
      // The index may still contain a job that has been removed.
      ops.push(op.txn({ compare: [compare(key).exists()], success: [put] }))
    }
  }
  return ops
}

function shouldRunAfter({ after }: JobRecord, { outcome }: RunRecord): boolean {
  const on = after?.on ?? 'success'
  return on === 'end' || (on === 'success') === (outcome === 'success')
}
