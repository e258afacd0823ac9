/** Lets the event loop turn between handlers that would otherwise block it one after the other. */

import type { Clock } from '../../client/index.js'

/** After work of this length, one turn is not enough, in milliseconds. */
const LONG_WORK_MS = 100
/** A break takes this share of the work before it. */
const BREAK_SHARE = 0.02
const BREAK_MS_MAX = 100

/**
 * Calls `resume` after work that has held the event loop for `busyMs` milliseconds: in the next
 * turn, or later after long work, since a renewal needs several turns and a round trip.
 */
export function takeBreak(clock: Clock, busyMs: number, resume: () => void): void {
  if (busyMs < LONG_WORK_MS) clock.soon(resume)
  else clock.soon(() => clock.after(Math.min(busyMs * BREAK_SHARE, BREAK_MS_MAX), resume))
}
