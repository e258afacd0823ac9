/** All workloads by name. */

import { append } from './append.js'
import { bursts } from './bursts.js'
import { clientWatch } from './client-watch.js'
import { compaction } from './compaction.js'
import { coordinators } from './coordinators.js'
import { cron } from './cron.js'
import { crowds } from './crowds.js'
import { deploys } from './deploys.js'
import { doubleBarrier } from './double-barrier.js'
import { election } from './election.js'
import { groups } from './groups.js'
import { leaderSelector } from './leader-selector.js'
import { lease } from './lease.js'
import { mutex } from './mutex.js'
import { names } from './names.js'
import { queue } from './queue.js'
import { rawSessions } from './raw-sessions.js'
import { registers } from './registers.js'
import { resumedSessions } from './resumed-sessions.js'
import { rwlock, semaphore } from './shared-locks.js'
import { swaps } from './swaps.js'
import { transactions } from './transactions.js'
import { watch } from './watch.js'
import type { WorkloadRow } from './worker.js'

/** The order affects which plan is drawn for a seed, so add new workloads at the end. */
export const WORKLOADS = {
  registers,
  append,
  transactions,
  compaction,
  watch,
  clientWatch,
  lease,
  mutex,
  election,
  bursts,
  rawSessions,
  swaps,
  doubleBarrier,
  leaderSelector,
  queue,
  groups,
  rwlock,
  semaphore,
  cron,
  crowds,
  names,
  deploys,
  coordinators,
  resumedSessions,
} satisfies Record<string, WorkloadRow>

/** Name of a workload. */
export type WorkloadName = keyof typeof WORKLOADS

/** All names in the order of the table. */
export const WORKLOAD_NAMES = Object.keys(WORKLOADS) as readonly WorkloadName[]

/** A weight of 0 for each workload, as a base for plans written by hand. */
export const NO_WORK = Object.fromEntries(WORKLOAD_NAMES.map((name) => [name, 0])) as Readonly<
  Record<WorkloadName, number>
>
