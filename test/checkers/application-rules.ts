/**
 * Checks what an application notices when it has many callers, many names and frequent deployments.
 *
 * - *A1*: a rate limiter that does not refill grants no more than its burst;
 * - *A2*: once all work on a name is finished and closed, every key under it has a lease;
 * - *A3*: an item spends an attempt only when its handler throws, unless a service was in trouble;
 * - *A4*: a rate limiter without a burst grants no more than its limit in any interval.
 */

import { EventType } from '../../client/wire/generated/kv.js'
import type { ModelEvent } from '../support/model/model.js'
import type { Violation } from './operation.js'

/** The burst of every rate limiter in the records. */
export const LIMITER_BURST = 40

/** The rate of the limiter with a sliding window. */
export const WINDOW_RATE = { limit: 10, intervalMs: 2_000 }

/** A call to the handler of a service that is deployed again and again. */
export interface HandlerCall {
  readonly id: string
  readonly attempt: number
  /** Whether the handler failed by itself, and not because its service was closed. */
  hasThrown: boolean
}

/** What the workloads record for these rules. */
export class ApplicationMaterial {
  /** Number of permits that each rate limiter has granted. */
  readonly permits = new Map<string, number>()
  /** The call of each permit that the window has granted, in true time. */
  readonly windowPermits: { askedMs: number; answeredMs: number }[] = []
  /** The range of its callers' wall clocks less the true time, in milliseconds. */
  readonly wallOffsets = { minMs: Number.POSITIVE_INFINITY, maxMs: Number.NEGATIVE_INFINITY }
  readonly finishedNames: string[] = []
  readonly handlerCalls: HandlerCall[] = []
  /** Whether a service has lost its session, or a request, or could not close in time. */
  hadTrouble = false
}

/** Checks all rules. @returns the violations. */
export function checkApplications(
  material: ApplicationMaterial,
  events: readonly ModelEvent[],
): Violation[] {
  const excess = [...material.permits]
    .filter(([, permits]) => permits > LIMITER_BURST)
    .map(([name, permits]) => ({ rule: 'application A1', message: `${name} granted ${permits}` }))
  return [
    ...excess,
    ...findFullWindow(material),
    ...findLeftovers(material.finishedNames, events),
    ...(material.hadTrouble ? [] : findSpentAttempts(material.handlerCalls)),
  ]
}

function findFullWindow({ windowPermits, wallOffsets }: ApplicationMaterial): Violation[] {
  // Monotonic clocks may run fast, and wall clocks differ.
  const spanMs = 0.75 * WINDOW_RATE.intervalMs - (wallOffsets.maxMs - wallOffsets.minMs)
  for (const { askedMs } of windowPermits) {
    const { length } = windowPermits.filter(
      (one) => one.askedMs >= askedMs && one.answeredMs < askedMs + spanMs,
    )
    if (length > WINDOW_RATE.limit)
      return [{ rule: 'application A4', message: `${length} permits from ${askedMs} ms on` }]
  }
  return []
}

function findLeftovers(names: readonly string[], events: readonly ModelEvent[]): Violation[] {
  const permanent = new Set<string>()
  for (const { type, kv } of events)
    if (type === EventType.PUT && kv.lease === 0n) permanent.add(kv.key)
    else permanent.delete(kv.key)
  const finished = new Set(names)
  return [...permanent]
    .filter((key) => key.split('/').some((part) => finished.has(part)))
    .map((key) => ({ rule: 'application A2', message: `the key ${key} stays forever` }))
}

function findSpentAttempts(calls: readonly HandlerCall[]): Violation[] {
  const failures = new Map<string, number>()
  return calls.flatMap(({ id, attempt, hasThrown }) => {
    const before = failures.get(id) ?? 0
    failures.set(id, before + Number(hasThrown))
    const message = `${id} is at attempt ${attempt} after ${before} failures`
    return attempt > before + 1 ? [{ rule: 'application A3', message }] : []
  })
}
