/**
 * Overrides that make a particular bug likely. They apply to a plan: the settings of one run.
 *
 * A bug that needs two rare conditions at once can stay hidden for thousands of seeds. A focus
 * replaces parts of the drawn plan; the other parts and the timing still depend on the seed.
 */

import type { Tuning } from '../../../server/config/tuning.js'
import type { WorkPlan } from '../../support/workloads/work-plan.js'
import type { HangUpPlan } from '../faults/hang-ups.js'
import type { FaultSettings, Faults } from '../plans/fault-kinds.js'
import type { DisksPlan, LinksPlan, MemberPlan, Plan } from '../plans/plan.js'
import type { AuthPlan } from '../users/auth-plan.js'

/** Overrides for a drawn plan. */
export interface Focus {
  readonly members?: number
  readonly safetyMs?: number
  readonly member?: Partial<MemberPlan>
  readonly tuning?: Partial<Tuning>
  readonly links?: LinksPlan
  readonly disks?: DisksPlan
  /** Enables authentication. */
  readonly auth?: AuthPlan
  /** Adds holders with lifelines. */
  readonly hangUps?: HangUpPlan
  readonly work?: Partial<Omit<WorkPlan, 'weights'>>
  /** Workloads that are not listed are disabled. */
  readonly weights?: Partial<WorkPlan['weights']>
  /** Faults that are not listed are disabled. */
  readonly faults?: Partial<Faults>
}

/** Many operations on few keys. */
export const BUSY_WORK = { clients: 6, stepsPerSecond: 100, stepsUnderWayMax: 4, keys: 3 } as const

/** Many leases with short TTLs. */
export const SHORT_LEASES = {
  clients: 6,
  stepsPerSecond: 20,
  stepsUnderWayMax: 4,
  leaseTtlSecondsMin: 1,
  leaseTtlSecondsMax: 2,
} as const

/** Limits so low that watchers fall behind immediately. */
export const SMALL_WATCH_BUFFERS = { watchQueueResponses: 2, watchSliceEvents: 3 } as const

/**
 * Returns the settings for a fault with this mean interval and mean duration, in milliseconds.
 * `rate` is the probability that the fault affects a message or a disk call.
 */
export function faultEvery(everyMs: number, forMs = 0, rate = 1): FaultSettings {
  return { everyMs, forMs, rate }
}

/** Applies the overrides to a plan. */
export function applyFocus({ runaway: _, ...plan }: Plan, focus: Focus): Plan {
  const { members = plan.members, links = plan.links, disks = plan.disks } = focus
  return {
    ...plan,
    members,
    safetyMs: focus.safetyMs ?? plan.safetyMs,
    links,
    disks,
    member: { ...plan.member, ...focus.member },
    tuning: { ...plan.tuning, ...focus.tuning },
    work: {
      ...plan.work,
      ...focus.work,
      weights: focus.weights ? onlyOf(plan.work.weights, focus.weights, 0) : plan.work.weights,
    },
    faults: focus.faults ? onlyOf(plan.faults, focus.faults, null) : plan.faults,
    beyondPromise: null,
    ...(focus.auth && { auth: focus.auth }),
    ...(focus.hangUps && { hangUps: focus.hangUps }),
  }
}

/** Returns `some`, with all other fields of `all` set to `empty`. */
function onlyOf<T extends object>(all: T, some: Partial<T>, empty: T[keyof T]): T {
  const fields = Object.keys(all).map((name) => [name, some[name as keyof T] ?? empty])
  return Object.fromEntries(fields) as T
}
