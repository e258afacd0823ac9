/** Draws what the model test does: steps of up to three actions that overlap. */

import * as fc from 'fast-check'
import type { TopicRetention } from '../../../recipes/index.js'

export const PROCESSES = 3

const WEIGHTS = {
  ...{ publish: 12, subscribe: 4, listen: 5, read: 2, ack: 2, leave: 2, forget: 2 },
  ...{ deploy: 1, crash: 1, cut: 2, restartMember: 1, wait: 1, compact: 1 },
}

type Kind = keyof typeof WEIGHTS

/** What a handler does with a message. `flaky` throws twice in each listener. */
export type Behavior = 'plain' | 'slow' | 'flaky' | 'unrecoverable' | 'undecodable'

export interface Settings {
  readonly retention: TopicRetention | undefined
  /** Whether the topic starts with a cursor, and with more messages than it would keep without. */
  readonly isLong: boolean
  readonly hasCoordinator: boolean
  /** Requests can fail one by one only without the pipeline, as on etcd. */
  readonly pipeline: 'auto' | 'off'
}

/** One call or fault. It ignores the fields that its kind does not need. */
export interface Action {
  readonly kind: Kind
  readonly process: number
  readonly from: 'new' | 'oldest' | 'revision' | 'cursor'
  readonly cursor: 'a' | 'b'
  /** The messages that it publishes without awaiting them; after `subscribe`, in the same turn. */
  readonly messages: readonly Behavior[]
  /** A subscriber reads only in a `read`; `leave` gives a handler no time; an outage takes 7 s. */
  readonly isHarsh: boolean
  /** When it begins within its step. */
  readonly offsetMs: number
  /** What happens to its first transaction; `full`: the store refuses its messages in this step. */
  readonly fault: 'none' | 'answerLost' | 'arrivesLate' | 'full'
}

export interface Plan {
  readonly settings: Settings
  readonly steps: readonly (readonly Action[])[]
}

const behavior = fc.constantFrom<Behavior>(
  ...Array<Behavior>(4).fill('plain'),
  ...(['slow', 'flaky', 'unrecoverable', 'undecodable'] as const),
)

const action = fc.record<Action>({
  kind: fc.constantFrom(
    ...Object.entries(WEIGHTS).flatMap(([kind, weight]) => Array<Kind>(weight).fill(kind as Kind)),
  ),
  process: fc.nat(PROCESSES - 1),
  from: fc.constantFrom('new', 'new', 'oldest', 'revision', 'cursor', 'cursor', 'cursor'),
  cursor: fc.constantFrom('a', 'b'),
  messages: fc.array(behavior, { maxLength: 6 }),
  isHarsh: fc.boolean(),
  offsetMs: fc.constantFrom(0, 0, 1, 5, 21, 150, 400),
  fault: fc.constantFrom('none', 'none', 'none', 'answerLost', 'arrivesLate', 'full'),
})

const choices = { hasCoordinator: fc.boolean(), pipeline: fc.constantFrom('auto', 'off', 'off') }
const short = [{ count: 1 }, { count: 4 }, { count: 40 }, { ageMs: 20_000 }, undefined]
const long = [undefined, undefined, undefined, { ageMs: 7 * 86_400_000 }]

/** Plans of up to 25 steps. */
export const plans = fc.record<Plan>({
  settings: fc.oneof(
    ...[short, short, long].map((retentions) =>
      fc.record<Settings>({
        ...choices,
        retention: fc.constantFrom(...retentions),
        isLong: fc.constant(retentions === long),
      }),
    ),
  ),
  steps: fc.array(fc.array(action, { minLength: 1, maxLength: 3 }), { maxLength: 25, size: 'max' }),
})
