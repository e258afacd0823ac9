/**
 * Applies the overlap policy to a tick that is due while a run is active.
 *
 * A run is active while its marker exists. The marker has the lease of its node, so if the node
 * crashes, the run counts as active for at most the lease's TTL.
 */

import {
  DEFAULTS,
  hasDefaultCatchUp,
  isSingle,
  type JobRecord,
  type OverlapOption,
} from '../store/job.js'
import type { OpenRunRecord } from '../store/records.js'
import type { LaneView } from './step.js'

/**
 * What to do with the tick:
 *
 * - `start`: run it at once.
 * - `terminate`: end the active runs, then run it.
 * - `buffer`: add it to the waiting runs.
 * - `replace`: the same, but drop the ticks that are already waiting.
 * - `skip`: never run it.
 * - `later`: decide again when the active run has ended.
 */
export type OverlapAction = 'start' | 'terminate' | 'buffer' | 'replace' | 'skip' | 'later'

/** Upper bounds on active and waiting runs of a lane. */
const RUNNING_MAX = 100
export const WAITING_MAX = 100

/** Returns the policy for the ticks of a job. By default, a job's only tick is never skipped. */
function getTickOverlap(job: JobRecord): OverlapOption {
  return job.overlap ?? (isSingle(job) ? 'buffer-all' : DEFAULTS.overlap)
}

/**
 * Returns what to do with a tick that could start if the node were not full. The first such tick
 * waits. For later ones, it counts as an active run.
 */
export function chooseActionWhileFull({ job, openRuns }: LaneView): OverlapAction {
  const waiting = openRuns.filter(({ value }) => isWaitingTick(value)).length
  if (waiting === 0) return 'buffer'
  const overlap = getTickOverlap(job.value)
  if (overlap === 'cancel-other' || overlap === 'terminate-other') return 'replace'
  if (overlap === 'allow' || overlap === 'buffer-all')
    return waiting < WAITING_MAX ? 'buffer' : 'skip'
  return job.value.catchUp === 'all' ? 'later' : 'skip'
}

/** Returns what to do with a tick in a lane that has an active run. */
export function chooseOverlapAction(view: LaneView, tickMs: number): OverlapAction {
  const waiting = view.openRuns.filter(({ value }) => value.phase === 'waiting').length
  switch (getTickOverlap(view.job.value)) {
    case 'allow':
      return view.markers.size < RUNNING_MAX ? 'start' : 'skip'
    case 'buffer-one':
      return waiting === 0 ? 'buffer' : 'skip'
    case 'buffer-all':
      return waiting < WAITING_MAX || view.job.value.overlap === undefined ? 'buffer' : 'skip'
    case 'cancel-other':
      return 'replace'
    case 'terminate-other':
      return 'terminate'
    default: {
      const startsMs = listObstacles(view)
      if (startsMs.length === 0) return 'buffer'
      // Late ticks that were due before the active run started run after it, one at a time.
      const runsSeveral = view.job.value.catchUp === 'all' || hasDefaultCatchUp(view.job.value)
      return runsSeveral && tickMs <= Math.max(...startsMs) ? 'later' : 'skip'
    }
  }
}

/** Whether a run is a tick that waits for its first attempt. */
export function isWaitingTick({ phase, cause, attempt }: OpenRunRecord): boolean {
  return phase === 'waiting' && cause === 'tick' && attempt === 1
}

/** Returns when the runs began that make a tick be skipped. By default, only earlier ticks do. */
function listObstacles({ job, markers, openRuns }: LaneView): number[] {
  const runs = job.value.overlap === undefined ? openRuns.map(({ value }) => value) : []
  const others = new Set(runs.filter(({ cause }) => cause !== 'tick').map(({ run }) => run))
  const active = [...markers].filter(([run]) => !others.has(run))
  return [
    ...active.map(([, { value }]) => value.startedMs),
    ...runs.filter(isWaitingTick).map(({ dueMs }) => dueMs),
  ]
}
