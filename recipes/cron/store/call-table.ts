/**
 * What each managing call does to a job in each state. docs/reference/recipes/cron.md shows a part.
 *
 * A call only stores its request, on the condition that the job still exists. The node that is
 * responsible for the job looks up here when a requested run may start.
 */

import type { RunCause } from './records.js'

/** `due`: a tick is unclaimed. `retrying`: a run waits for its next attempt. A job can be in several. */
export type JobState = 'due' | 'running' | 'retrying' | 'paused' | 'removed'

/** The methods of `Cron` that change a job. */
export type JobCall = 'add' | 'put' | 'remove' | 'pause' | 'resume' | 'trigger' | 'backfill'

/**
 * - `none`, `refuse`: nothing is written; `refuse` fails with `not-found`.
 * - `store`: attempts that start later use the new definition. A pause stays.
 * - `delete`: all records go. An active run continues, but its end has no effect.
 * - `hold`, `release`: ticks and the retries of earlier runs wait, or go on.
 * - `run`: the requested run starts.
 * - `overlap`: it waits, unless the job or the call sets a policy, which may skip it. `wait`: the
 *   same, but it is never skipped.
 */
export type JobEffect =
  ('none' | 'refuse' | 'store' | 'delete' | 'hold' | 'release') | ('run' | 'overlap' | 'wait')

/** The effect of each call in each state. */
export const JOB_CALLS: Readonly<Record<JobCall, Readonly<Record<JobState, JobEffect>>>> = {
  add: { due: 'none', running: 'none', retrying: 'none', paused: 'none', removed: 'store' },
  put: { due: 'store', running: 'store', retrying: 'store', paused: 'store', removed: 'store' },
  remove: {
    due: 'delete',
    running: 'delete',
    retrying: 'delete',
    paused: 'delete',
    removed: 'none',
  },
  pause: { due: 'hold', running: 'hold', retrying: 'hold', paused: 'hold', removed: 'refuse' },
  resume: { due: 'none', running: 'none', retrying: 'none', paused: 'release', removed: 'refuse' },
  trigger: { due: 'run', running: 'overlap', retrying: 'run', paused: 'run', removed: 'refuse' },
  backfill: { due: 'run', running: 'wait', retrying: 'run', paused: 'run', removed: 'refuse' },
}

/** Whether a run with this cause starts although its job is paused. */
export function startsWhilePaused(cause: RunCause): boolean {
  return findEffect(cause, 'paused') === 'run'
}

/** Whether a run with this cause waits for an active run, even if its policy is `skip`. */
export function waitsWhileRunning(cause: RunCause): boolean {
  return findEffect(cause, 'running') === 'wait'
}

/** Undefined for a run that no call has requested. */
function findEffect(cause: RunCause, state: JobState): JobEffect | undefined {
  return cause === 'trigger' || cause === 'backfill' ? JOB_CALLS[cause][state] : undefined
}
