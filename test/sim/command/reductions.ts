/**
 * Ways to reduce a plan (the settings of one run), in the order in which they are tried.
 *
 * Each one returns candidates, the smallest first. Every candidate is smaller than the plan, so a
 * plan cannot be reduced forever.
 */

import type { WorkPlan } from '../../support/workloads/work-plan.js'
import type { FaultKind, Faults } from '../plans/fault-kinds.js'
import type { Plan } from '../plans/plan.js'

/** A way to make a plan smaller. `smaller` returns the candidates. */
export interface Reduction {
  readonly name: string
  smaller(plan: Plan): Plan[]
}

/** Minimum duration of the fault phase in simulated milliseconds. */
const SAFETY_MS_MIN = 1_000
/** Maximum interval between faults of one kind. They then occur about once in a run. */
const EVERY_MS_MAX = 60_000

/** Numbers in the work plan that can be reduced, with their minimum values. */
const WORK_LEAST = {
  clients: 1,
  stepsPerSecond: 1,
  stepsUnderWayMax: 1,
  operationsMax: 10,
  watchersMax: 1,
  locks: 1,
  keys: 1,
  valueBytes: 0,
  slowReaderMs: 0,
  pipelineShare: 0,
} as const satisfies Partial<Record<keyof WorkPlan, number>>

/** All reductions. */
export const REDUCTIONS: readonly Reduction[] = [
  { name: 'faults', smaller: fewerFaults },
  { name: 'faults beyond the guarantees', smaller: whenNot('beyondPromise', null) },
  { name: 'users', smaller: ({ auth, ...plan }) => (auth ? [plan] : []) },
  { name: 'TLS', smaller: ({ peerTls, ...plan }) => (peerTls ? [plan] : []) },
  { name: 'maintenance', smaller: ({ maintenance, ...plan }) => (maintenance ? [plan] : []) },
  { name: 'hang-ups', smaller: ({ hangUps, ...plan }) => (hangUps ? [plan] : []) },
  { name: 'workloads', smaller: fewerWorkloads },
  { name: 'work', smaller: lessWork },
  { name: 'queue', smaller: smallerQueue },
  { name: 'stalls', smaller: fewerStalls },
  { name: 'fault rates', smaller: rarerFaults },
  { name: 'time', smaller: shorter },
  { name: 'members', smaller: fewerMembers },
  { name: 'tuning', smaller: lessTuning },
  { name: 'clocks', smaller: whenNot('clockDriftMax', 0) },
  { name: 'links', smaller: nearLinks },
]

function fewerFaults(plan: Plan): Plan[] {
  const on = (Object.keys(plan.faults) as FaultKind[]).filter((kind) => plan.faults[kind] !== null)
  return chunks(on).map((kinds) => {
    const off = Object.fromEntries(kinds.map((kind) => [kind, null])) as Partial<Faults>
    return { ...plan, faults: { ...plan.faults, ...off } }
  })
}

/** Halves the frequency of one kind of fault in each candidate. */
function rarerFaults(plan: Plan): Plan[] {
  return (Object.keys(plan.faults) as FaultKind[]).flatMap((kind) => {
    const settings = plan.faults[kind]
    if (settings === null || settings.everyMs >= EVERY_MS_MAX) return []
    const everyMs = Math.min(EVERY_MS_MAX, settings.everyMs * 2)
    return [{ ...plan, faults: { ...plan.faults, [kind]: { ...settings, everyMs } } }]
  })
}

function fewerWorkloads({ work, ...plan }: Plan): Plan[] {
  const { weights } = work
  const names = (Object.keys(weights) as (keyof typeof weights)[]).filter(
    (name) => weights[name] > 0,
  )
  return chunks(names)
    .filter((gone) => gone.length < names.length)
    .map((gone) => {
      const none = Object.fromEntries(gone.map((name) => [name, 0]))
      return { ...plan, work: { ...work, weights: { ...weights, ...none } } }
    })
}

function lessWork({ work, ...plan }: Plan): Plan[] {
  const fields = Object.keys(WORK_LEAST) as (keyof typeof WORK_LEAST)[]
  return fields.flatMap((field) =>
    downTo(work[field], WORK_LEAST[field]).map((value) => ({
      ...plan,
      work: { ...work, [field]: value },
    })),
  )
}

function smallerQueue({ queue, ...plan }: Plan): Plan[] {
  if (queue === undefined) return []
  return [
    ...downTo(queue.services, 1).map((services) => ({ services })),
    ...downTo(queue.callsPerSecond, 1).map((callsPerSecond) => ({ callsPerSecond })),
    ...(queue.groupedShare > 0 ? [{ groupedShare: 0 }] : []),
    ...(queue.limits.length > 1 ? queue.limits.map((one) => ({ limits: [one] })) : []),
  ].map((changes) => ({ ...plan, queue: { ...queue, ...changes } }))
}

function fewerStalls({ stalls, ...plan }: Plan): Plan[] {
  if (stalls === undefined) return []
  return [
    ...(stalls.kinds.length > 1 ? stalls.kinds.map((kind) => ({ kinds: [kind] })) : []),
    ...(stalls.faults ? [{ faults: null }] : []),
    ...(stalls.outages ? [{ outages: null }] : []),
    ...downTo(stalls.services, 1).map((services) => ({ services })),
  ].map((changes) => ({ ...plan, stalls: { ...stalls, ...changes } }))
}

function shorter(plan: Plan): Plan[] {
  return downTo(plan.safetyMs, SAFETY_MS_MIN).map((safetyMs) => ({ ...plan, safetyMs }))
}

function fewerMembers(plan: Plan): Plan[] {
  return downTo(plan.members, 1).map((members) => ({ ...plan, members }))
}

function lessTuning(plan: Plan): Plan[] {
  return chunks(Object.keys(plan.tuning)).map((gone) => {
    const kept = Object.entries(plan.tuning).filter(([field]) => !gone.includes(field))
    return { ...plan, tuning: Object.fromEntries(kept) }
  })
}

function nearLinks(plan: Plan): Plan[] {
  if (plan.links.farShare === 0) return []
  return [{ ...plan, links: { ...plan.links, farShare: 0 } }]
}

function whenNot<Field extends keyof Plan>(field: Field, value: Plan[Field]) {
  return (plan: Plan): Plan[] => (plan[field] === value ? [] : [{ ...plan, [field]: value }])
}

/** Returns integers below `value`: the minimum, half the value, and the value less a tenth. */
function downTo(value: number, least: number): number[] {
  const steps = [least, Math.round(value / 2), Math.ceil(value * 0.9) - 1]
  return [...new Set(steps)].filter((step) => step >= least && step < value)
}

/**
 * Returns the parts of a list to remove: the whole list, halves, quarters, down to single items.
 */
export function chunks<T>(list: readonly T[]): T[][] {
  const parts: T[][] = []
  let size = list.length
  while (size > 0) {
    for (let at = 0; at < list.length; at += size) parts.push(list.slice(at, at + size))
    size = size === 1 ? 0 : Math.ceil(size / 2)
  }
  return parts
}
