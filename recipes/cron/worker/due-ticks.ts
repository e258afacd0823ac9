/**
 * Finds the ticks that are due and will run, but have no record yet: no node runs, a pause holds them,
 * or they are late and run one at a time. They count as waiting runs.
 */

import type { LiveIndex } from '../store/live-index.js'
import { findDueStep } from './decide.js'
import { listLaneViews } from './lane-view.js'

/** Returns the lanes of a job that have such ticks, each with the step that passes them. */
export function listDueSteps(index: LiveIndex, name: string, wallMs: number) {
  return listLaneViews(index, index.jobs.get(name)!).flatMap((view) => {
    const step = findDueStep(view, wallMs)
    return step ? [{ view, step, runs: step.buffered! }] : []
  })
}

/** Counts such ticks. While a job has nodes, the parts for which they are too few do not count. */
export function countDueTicks(index: LiveIndex, name: string, wallMs: number): number {
  const due = listDueSteps(index, name, wallMs)
  if (due.length === 0) return 0
  const { eligible, lanes } = index.placement.assign(index.jobs.get(name)!.value)
  return due
    .filter(({ view }) => eligible.length === 0 || lanes.get(view.id.lane)?.length !== 0)
    .reduce((sum, { runs }) => sum + runs.length, 0)
}
