/**
 * Stores a declared job. The same transaction handles the due ticks of its old schedule, because a
 * node of 0.7 would move the counter past them without a run or a row.
 */

import { compare, op } from '../../../client/index.js'
import { randomId } from '../../../client/internal.js'
import { nestOps } from '../../core/commits/nest-ops.js'
import { jobCodec } from '../store/codecs.js'
import { createFirstCounter } from '../store/first-counters.js'
import type { JobRecord } from '../store/job.js'
import { spellJob } from '../store/job-names.js'
import { WHOLE_GROUP } from '../store/keys.js'
import type { IndexedJob, LiveIndex } from '../store/live-index.js'
import { createTicks } from '../store/ticks.js'
import { createBufferOps, createCounterOps } from './claim.js'
import type { ClaimContext } from './claim-context.js'
import { findChangeStep } from './decide.js'
import { observeStep } from './job-telemetry.js'
import { createLaneView, listLaneViews } from './lane-view.js'
import type { LaneView } from './step.js'

/** Upper bound on the due ticks that a change stores. Later steps handle the further lanes. */
const TICKS_MAX = 1_000
/** Upper bound on the lanes that a change handles. */
const LANES_MAX = 100

/** Replaces `stored`, unless the records on which the change is based have changed. */
export async function changeJob(
  context: ClaimContext,
  stored: IndexedJob | undefined,
  value: JobRecord,
  wallMs: number,
): Promise<void> {
  const { client, keys, index, reports } = context
  const { name } = value
  const key = keys.job(name)
  const revisions = index.lanesOf(name).map(({ state }) => state?.modRevision ?? 0)
  const modRevision = Math.max(stored?.modRevision ?? 0, ...revisions) + 1
  const views = stored
    ? listViews(index, stored, { ...stored, value, modRevision, ticks: createTicks(value) })
    : []
  let ticks = 0
  const steps = views.slice(0, LANES_MAX).flatMap((view) => {
    const step = findChangeStep(view, wallMs)
    ticks += step?.buffered?.length ?? 0
    return step && ticks <= TICKS_MAX ? [{ view, step }] : []
  })
  const isUnchanged = [
    ...keys.statesOf(name).map((range) => compare(range).modRevision('<', modRevision)),
    ...[name, WHOLE_GROUP].map((one, i) =>
      compare(keys.pause(one)).modRevision('=', index.pausesFor(name)[i]?.modRevision ?? 0),
    ),
  ]
  // The lane that is furthest behind passes all the pauses that the others pass.
  const toLastMs = ({ view }: (typeof steps)[number]) => view.state?.value.lastMs ?? 0
  const ops = steps
    .sort((a, b) => toLastMs(a) - toLastMs(b))
    .flatMap(({ view, step }, i) => [
      ...createCounterOps(keys, view, step, randomId(client.random).toString(16), i === 0),
      ...createBufferOps(keys, step),
    ])
  const { succeeded } = await client
    .txn()
    .if(compare(key).modRevision('=', stored?.modRevision ?? 0))
    .if(...(steps.length > 0 ? isUnchanged : []))
    .then(op.put(key, jobCodec.encode(value)), ...nestOps(ops))
    .commit()
  for (const { view, step } of succeeded ? steps : []) {
    reports.reportStep({ ...view.id, job: spellJob(value) }, step)
    observeStep(context, value, step)
  }
}

/** Lists the lanes after a change. A job that has never run keeps the parts that it had. */
function listViews(index: LiveIndex, stored: IndexedJob, next: IndexedJob): LaneView[] {
  const value = createFirstCounter(stored.value)
  if (value === undefined || index.lanesOf(stored.value.name).some(({ state }) => state))
    return listLaneViews(index, next)
  return listLaneViews(index, stored).map(({ id }) => ({
    ...createLaneView(index, next, id, false),
    state: { ...stored, value },
  }))
}
