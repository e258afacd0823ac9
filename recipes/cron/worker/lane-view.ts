/**
 * Combines the records of a lane, so that a node can decide what to do next. A job has one lane, or
 * several if each tick runs on several nodes.
 */

import type { LaneId } from '../store/keys.js'
import { type IndexedJob, type LiveIndex, NO_RUNS } from '../store/live-index.js'
import { isSharedLane } from '../store/placement.js'
import type { LaneView } from './step.js'

/** Returns the records of a lane. Later changes to the index do not affect them. */
export function createLaneView(
  index: LiveIndex,
  job: IndexedJob,
  id: LaneId,
  isAbandoned: boolean,
  wantsFirstRun = false,
  isShared = false,
): LaneView {
  const { state, openRuns = NO_RUNS, markers = NO_RUNS } = index.findLane(id) ?? {}
  // With `nodes: 'all'`, a node does not run ticks from before it joined.
  const member = job.value.nodes === 'all' ? index.members.get(id.lane) : undefined
  return {
    id,
    job,
    state,
    openRuns: [...openRuns.values()],
    markers: markers.size === 0 ? NO_RUNS : new Map(markers),
    pauses: index.pausesFor(id.job),
    floorMs: Math.max(job.value.sinceMs, member?.value.sinceMs ?? 0),
    isAbandoned,
    isShared,
    wantsFirstRun,
  }
}

/** Returns the records of each lane that a job has or had, as if all its parts had a node. */
export function listLaneViews(index: LiveIndex, job: IndexedJob): LaneView[] {
  const { name } = job.value
  const { lanes, eligible } = index.placement.assign(job.value)
  const names = new Set([...lanes.keys(), ...index.lanesOf(name).map(({ id }) => id.lane)])
  return [...names].map((lane) => {
    const isShared = eligible.includes(lane) || isSharedLane(job.value, lane)
    return createLaneView(index, job, { job: name, lane }, !lanes.has(lane), false, isShared)
  })
}
