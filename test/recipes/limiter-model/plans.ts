/** Draws what the model test does: steps that are concurrent calls, or one change. */

import * as fc from 'fast-check'

export const PROCESSES = 3
export const INTERVAL_MS = 60_000

const WEIGHTS = {
  ...{ calls: 24, changeLimit: 4, setLimit: 2, reset: 1, restart: 1, wait: 3 },
  ...{ cut: 3, stall: 1, stopMember: 1, fill: 1, recover: 3 },
}

type Kind = keyof typeof WEIGHTS

export interface Settings {
  /** `throttler` is the storage for NestJS, without blocks. */
  readonly form: 'window' | 'bucket' | 'throttler'
  readonly limit: number
  readonly failOpen: boolean
  readonly hasCoordinator: boolean
  /** `etcd`: the clients use nothing that etcd lacks. */
  readonly server: 'conclave' | 'etcd'
}

/** One call for permits, or for their number. */
export interface Call {
  readonly process: number
  readonly method: 'take' | 'acquire' | 'available'
  /** The share of the limit that it asks for; at least one permit. */
  readonly share: number
  /** The time limit of an `AbortSignal.timeout()`. 0: the call has a time limit as an option. */
  readonly signalMs: number
  readonly losesResponse: boolean
}

/** A step ignores the fields that its kind does not need. */
export interface Step {
  readonly kind: Kind
  readonly process: number
  readonly limit: number
  readonly waitMs: number
  readonly calls: readonly Call[]
}

export interface Plan {
  readonly settings: Settings
  readonly steps: readonly Step[]
}

const process = fc.nat(PROCESSES - 1)
const limit = fc.constantFrom(2, 5, 10, 100, 1_000)

const call = fc.record<Call>({
  process,
  method: fc.constantFrom('take', 'take', 'take', 'acquire', 'available'),
  share: fc.constantFrom(0, 0, 0.2, 0.4, 0.5, 1),
  signalMs: fc.constantFrom(0, 0, 0, 100, 800),
  losesResponse: fc.constantFrom(true, ...Array<boolean>(11).fill(false)),
})

const step = fc.record<Step>({
  kind: fc.constantFrom(
    ...Object.entries(WEIGHTS).flatMap(([kind, weight]) => Array<Kind>(weight).fill(kind as Kind)),
  ),
  process,
  limit,
  waitMs: fc.constantFrom(5_000, 25_000, 65_000),
  calls: fc.array(call, { minLength: 1, maxLength: 4 }),
})

/** Plans of up to 60 steps. */
export const plans = fc.record<Plan>({
  settings: fc.record({
    form: fc.constantFrom('window', 'window', 'bucket', 'throttler'),
    limit,
    failOpen: fc.constantFrom(true, true, false),
    hasCoordinator: fc.boolean(),
    server: fc.constantFrom('conclave', 'etcd'),
  }),
  steps: fc.array(step, { maxLength: 60, size: 'max' }),
})
