/**
 * Combines the records of a lane, so that a node can decide what to do next. A job has one lane, or
 * several if each tick runs on several nodes.
 */

import { type LaneId, laneName } from '../store/keys.js'
import type { LiveIndex } from '../store/live-index.js'
import type { Placement } from '../store/placement.js'
import type { LaneView } from './step.js'

/** Returns the records of a lane; undefined if its job does not exist. */
export function createLaneView(
  index: LiveIndex,
  placement: Placement,
  id: LaneId,
): LaneView | undefined {
  const job = index.jobs.get(id.job)
  if (job === undefined) return undefined
  const records = index.lanes.get(laneName(id))
  // With `nodes: 'all'`, a node does not run ticks from before it joined.
  const member = job.value.nodes === 'all' ? index.members.get(id.lane) : undefined
  return {
    ...{ id, job },
    state: records?.state,
    openRuns: [...(records?.openRuns.values() ?? [])],
    markers: new Map(records?.markers),
    pauses: index.pausesFor(id.job),
    floorMs: Math.max(job.value.sinceMs, member?.value.sinceMs ?? 0),
    isAbandoned: placement.workersOf(id).length === 0,
  }
}
