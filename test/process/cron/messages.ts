/** IPC messages between the cron fleet and its workers, and the jobs that they run. */

import type { CronCall } from '../../checkers/cron-rules.js'

/** Duration of each job in milliseconds. All run every second. */
export const FLEET_JOBS = { quick: 0, half: 500, long: 2_300 } as const

/** A message from a worker. */
export type FromWorker =
  | { readonly kind: 'ready' }
  | { readonly kind: 'start'; readonly call: Omit<CronCall, 'heldUntilMs'> }
  /** The worker still held this run at `atMs`. */
  | {
      readonly kind: 'held'
      readonly job: string
      readonly fencingToken: number
      readonly atMs: number
    }

/** A message to a worker. */
export type ToWorker =
  /** Set the wall clock ahead of the machine's; behind it if negative. */
  { readonly kind: 'step'; readonly aheadMs: number } | { readonly kind: 'stop' }
