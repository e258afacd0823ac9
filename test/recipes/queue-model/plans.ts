/** Draws what the model test does: steps of up to three actions that overlap. */

import * as fc from 'fast-check'

export const IDS = ['a', 'b', 'c', 'd'] as const
export const WORKERS_MAX = 2
export const OVERLAP_MAX = 3

const WEIGHTS = {
  ...{ enqueue: 9, run: 4, upsert: 6, replace: 3, changeDelay: 2, result: 2 },
  ...{ cancel: 5, remove: 2, purge: 1, pause: 1, resume: 3 },
  ...{ 'dead.requeue': 2, 'dead.requeueAll': 2, 'dead.purge': 2, 'dead.purgeAll': 1 },
  // What workers do. `reject` fails an item without retries.
  ...{ start: 5, crash: 2, ack: 5, fail: 3, reject: 6, release: 1 },
}

export type Kind = keyof typeof WEIGHTS

/** The options of all `Queue` objects. */
export interface Settings {
  readonly attemptsMax: number
  readonly remembersIds: boolean
  readonly keepsDone: boolean
  readonly dropsDead: boolean
  /** Sets a `lengthMax` that is never reached, since such a producer has its own transactions. */
  readonly isBounded: boolean
  readonly workerDistanceMs: number
}

/** One call, or one event in a worker. It ignores the fields that its kind does not need. */
export interface Action {
  readonly kind: Kind
  readonly id: string
  /** Takes the place of `id` if there is such an item. `same`: that of the action before. */
  readonly prefers: 'none' | 'inflight' | 'dead' | 'same'
  readonly group: string | undefined
  readonly holds: boolean
  readonly isDelayed: boolean
  readonly isLarge: boolean
  readonly slot: number
  /** When it begins within its step, and how long its responses take. */
  readonly offsetMs: number
  readonly distanceMs: number
  /** Which of its transactions loses its response; 0 for none. */
  readonly lostResponse: number
}

export interface Plan {
  readonly settings: Settings
  readonly steps: readonly (readonly Action[])[]
}

const rarely = fc.constantFrom(false, false, false, false, true)

const action = fc.record<Action>({
  kind: fc.constantFrom(
    ...Object.entries(WEIGHTS).flatMap(([kind, weight]) => Array<Kind>(weight).fill(kind as Kind)),
  ),
  id: fc.constantFrom(...IDS),
  prefers: fc.constantFrom('none', 'none', 'inflight', 'dead', 'same'),
  group: fc.constantFrom(undefined, undefined, 'g', 'g', 'g', 'h'),
  holds: fc.boolean(),
  isDelayed: rarely,
  isLarge: rarely,
  slot: fc.nat(WORKERS_MAX - 1),
  offsetMs: fc.constantFrom(0, 0, 1, 2, 3, 5, 8, 13, 21),
  distanceMs: fc.constantFrom(0, 1, 5),
  lostResponse: fc.constantFrom(0, 0, 0, 0, 1, 2),
})

/** Plans of up to 50 steps. */
export const plans = fc.record<Plan>({
  settings: fc.record({
    attemptsMax: fc.constantFrom(1, 2),
    remembersIds: fc.boolean(),
    keepsDone: rarely,
    dropsDead: rarely,
    isBounded: rarely,
    workerDistanceMs: fc.constantFrom(0, 2, 15),
  }),
  steps: fc.array(fc.array(action, { minLength: 1, maxLength: OVERLAP_MAX }), {
    maxLength: 50,
    size: 'max',
  }),
})
